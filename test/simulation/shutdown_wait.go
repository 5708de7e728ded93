package simulation

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	impatientStops = "impatient stops"

	// stoppingMessage is what a node logs when it has stopped waiting, and begins its shutdown.
	stoppingMessage = "node stopping"
	// spareLimit is how long a node may keep waiting although all others are ready.
	spareLimit = 5 * time.Second
	// discoveryLimit is how long the others may take to learn of a started node.
	discoveryLimit = 3 * time.Second

	besideDeadNode, besideRestart = "beside a dead node", "beside a restart"
	allToldToStop, waitExpired    = "all running nodes were told to stop", "the wait reached its limit"
)

func shutdownsWait(c Cluster) bool { return threeNodes(c) && c.ShutdownWait > 0 }

// addShutdownWait has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addShutdownWait(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x77616974))
	if !threeNodes(p.Cluster) || !oneIn(rng, 6) {
		return
	}
	p.Cluster.ShutdownWait = 20_000
	p.Cluster.AddressCache = pick[Millis](rng, 0, 8000)
	s := generateStep(rng, p, *findRow(impatientStops), nil)
	s.At /= 4
	p.Steps = append(p.Steps, s)
	p.Outage.Row = impatientStops
}

// rollout is an operator who tells nodes to stop without checking anything, and starts each again when it has exited.
type rollout struct {
	*maintenance

	nodes []*node
	// groups has the voters of each group that must keep its majority, by name.
	groups map[string][]string

	lock    sync.Mutex // guards ordered and the window of the stall measurement
	ordered bool       // no exception has permitted a node to stop out of turn
}

// stopImpatiently checks when the nodes stop only as the plan's outage. Other faults keep a node from knowing what the simulation knows.
func stopImpatiently(m *maintenance) bool {
	others := without(m.members(), m.node)
	if len(others) < 2 {
		return false
	}
	m.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	r := newRollout(m)
	bystander := others[0]
	targets := []*node{m.node, others[1]}[:1+m.rng.IntN(2)]
	var running sync.WaitGroup
	switch pick(m.rng, "", besideDeadNode, besideRestart) {
	case besideDeadNode:
		m.saw(besideDeadNode)
		downtime := upTo(m.rng, m.plan.Cluster.ShutdownWait.duration()*3/2)
		release := bystander.kill()
		running.Go(func() {
			m.sleepUntil(m.phaseOver(), downtime)
			release()
		})
		if len(targets) == len(others) {
			r.permitDisorder(allToldToStop)
		}
	case besideRestart:
		m.saw(besideRestart)
		defer bystander.openLogsSlowly(pick(m.rng, time.Millisecond, 6*time.Second))()
		bystander.kill()()
	}
	if r.ordered {
		m.beginWindow()
	}
	for _, n := range targets {
		sleep(m.ctx, pick(m.rng, 0, 0, upTo(m.rng, 2*time.Second)))
		downtime := pick(m.rng, 0, model.StallBound+1500*time.Millisecond)
		running.Go(func() { r.restart(n, downtime) })
	}
	running.Wait()
	return true
}

func newRollout(m *maintenance) *rollout {
	v := m.view.Load()
	r := &rollout{maintenance: m, nodes: m.members(), groups: map[string][]string{}}
	r.ordered = m.Stays && v.recovered && !m.hasCorruptCopy(model.Metadata)
	for _, p := range m.redundant {
		r.groups[p.String()] = v.placements[p].Replicas
	}
	if len(v.nodes) == 3 { // operators cannot see which nodes of a larger cluster vote
		r.groups["the metadata"] = slices.Collect(maps.Keys(v.nodes))
	}
	return r
}

// permitDisorder ends the checks of majorities and stalls.
func (r *rollout) permitDisorder(cause string) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.saw(cause)
	r.ordered = false
	r.endWindow()
}

func (r *rollout) restart(n *node, downtime time.Duration) {
	var watcher sync.WaitGroup
	p := n.currentProcess()
	if p != nil && r.Stays {
		watcher.Go(func() { r.watchShutdown(p) })
	}
	release := n.stop()
	watcher.Wait()
	sleep(r.ctx, downtime)
	release()
}

// watchShutdown follows a process from the signal until it stops waiting.
func (r *rollout) watchShutdown(p *process) {
	told := r.now()
	needed := told
	yielded := told
	for {
		select {
		case <-p.stopping:
			if r.now()-told >= r.plan.Cluster.ShutdownWait.duration() {
				r.permitDisorder(waitExpired)
			}
			r.checkTurn(p.node)
			return
		case <-p.exited:
			return
		case <-time.After(reportEvery):
		}
		if r.now()-told > spareLimit {
			r.checkFlushed(p)
		}
		if !r.keepsLeadership(p.node) {
			yielded = r.now()
		}
		if r.now()-yielded > spareLimit {
			r.fail(model.OrderedShutdowns, "%s waits to stop, and has kept a leadership that it could give away since %v", p.node.name, yielded)
		}
		if !r.canSpare(p.node) {
			needed = r.now()
		}
		if r.now()-needed > spareLimit {
			r.fail(model.ShutdownsEnd, "%s still waits, although all other nodes have been ready since %v", p.node.name, needed)
		}
	}
}

// checkFlushed runs while a node has been waiting for a while.
func (r *rollout) checkFlushed(p *process) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if r.ordered && !isClosed(p.flushed) {
		r.fail(model.SafeKills, "%s has been waiting for %v, and has not reported its flush", p.node.name, spareLimit)
	}
}

// keepsLeadership reports whether a node leads a partition that a ready, long running node could lead.
func (r *rollout) keepsLeadership(n *node) bool {
	r.lock.Lock()
	defer r.lock.Unlock()
	v := r.view.Load()
	for _, p := range r.redundant {
		if !r.ordered || v.primaries[p] != n.name {
			continue
		}
		for _, other := range r.nodes {
			uptime, up := other.uptime()
			settled := up && other.running() && uptime > r.plan.Cluster.AddressCache.duration() && other.readyIn(v)
			if settled && slices.Contains(v.placements[p].Replicas, other.name) {
				return true
			}
		}
	}
	return false
}

// canSpare reports whether nothing can be a reason for a node to wait.
func (r *rollout) canSpare(n *node) bool {
	v := r.view.Load()
	for _, other := range without(slices.Clone(r.nodes), n) {
		uptime, up := other.uptime()
		if !up || uptime < r.plan.Cluster.AddressCache.duration() || !other.readyIn(v) {
			return false
		}
	}
	return true
}

// checkTurn runs when a node has begun its shutdown.
func (r *rollout) checkTurn(n *node) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if !r.ordered {
		return
	}
	var remaining, recent []string
	for _, other := range r.nodes {
		uptime, up := other.uptime()
		if !up {
			continue
		}
		remaining = append(remaining, other.name)
		if other.running() && uptime > discoveryLimit && uptime < r.plan.Cluster.AddressCache.duration() {
			recent = append(recent, other.name)
		}
	}
	for group, voters := range r.groups {
		left := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return !slices.Contains(remaining, name) })
		switch {
		case !slices.Contains(voters, n.name):
		case 2*len(left) <= len(voters):
			r.fail(model.OrderedShutdowns, "%s stops, and leaves %s with %v of its voters %v", n.name, group, left, voters)
		case !slices.ContainsFunc(left, func(name string) bool { return !slices.Contains(recent, name) }):
			r.fail(model.OrderedShutdowns, "%s stops, and leaves %s to %v, whose addresses may be cached", n.name, group, left)
		}
	}
}

// uptime returns false unless the node has a process that has not begun its shutdown.
func (n *node) uptime() (uptime time.Duration, up bool) {
	p := n.currentProcess()
	if p == nil {
		return 0, false
	}
	select {
	case <-p.stopping:
		return 0, false
	default:
		return n.w.now() - p.began, true
	}
}
