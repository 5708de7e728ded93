package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica"
)

// The overload workload runs three nodes whose shards are charged CPU time, with far more groups than they could keep awake. Each of its
// events concerns all groups at once. The cluster must converge after each, and serve the groups that are in use meanwhile.

const (
	idleGroups = 1500
	// stepCost is the CPU time of one step of a group. A tick of all groups would take longer than an election timeout.
	stepCost = 800 * time.Microsecond
	// openSteps is the cost of opening a replica.
	openSteps = 5
	// convergenceLimit is how long the recovery from one event may take.
	convergenceLimit = 2 * time.Minute
	// quietSteps is how many steps a node may take in a second once its idle groups sleep.
	quietSteps = 300
	// stallLimit is how long a group in use may be unavailable, including the detection of a failure.
	stallLimit      = 8 * time.Second
	electionTimeout = 10 * tick
	clientEvery     = 250 * time.Millisecond
)

// processor charges the shards of a node for their work. While it is busy, they take no turns.
type processor struct {
	stepCost  time.Duration // 0 = work takes no time
	busyUntil time.Duration
	steps     uint64
	longest   time.Duration // of the turns
}

// run takes a worker's turn, and reports whether it did anything.
func (p *processor) run(w replica.Worker, now time.Duration) bool {
	if w.Steps == nil {
		return w.Run()
	}
	before := w.Steps()
	did := w.Run()
	steps := w.Steps() - before
	cost := time.Duration(steps) * p.stepCost
	p.steps += steps
	p.busyUntil = max(p.busyUntil, now) + cost
	p.longest = max(p.longest, cost)
	return did
}

// tryOpen charges the opening of a replica. It returns false if that has to wait, because the processor is booked for a whole tick.
func (p *processor) tryOpen(now time.Duration) bool {
	if p.busyUntil > now+tick {
		return false
	}
	p.busyUntil = max(p.busyUntil, now) + openSteps*p.stepCost
	return true
}

// overload is one run of the workload.
type overload struct {
	*moves
	w       *world
	idle    []*movedGroup
	clients []*steadyClient
	excused bool  // there is no quorum
	stuck   *node // opens only the groups in use
}

// steadyClient uses one group. A writer sends only to a leader, as Kafka's producers do. Any other client asks one node for the leader.
type steadyClient struct {
	g      *movedGroup
	writes bool
	acked  int
	served time.Duration // when it last was
	stall  time.Duration // the longest during the current event
}

// overloadEvent concerns all groups at once.
type overloadEvent struct {
	name      string
	run       func(o *overload, victim *node)
	elections float64 // per group, at most, until the cluster has converged
}

var creation = overloadEvent{"creation", (*overload).createGroups, 1.2}

var overloadEvents = []overloadEvent{
	{"restart", (*overload).restartNode, 1.2},
	{"pause", (*overload).pauseNode, 1.2},
	{"lost quorum", (*overload).loseQuorum, 1.5},
	{"write to every group", (*overload).wakeAll, 1.2},
	{"slow disk", (*overload).reportSlowDisk, 1.2},
}

// RunOverload simulates the creation of many groups, and then all other events in a random order. Raft's randomness has to be seeded by the
// caller.
func RunOverload(seed uint64) *Result {
	w := newWorld(seed)
	w.journaled = false
	o := &overload{moves: newMoves(w, 3), w: w}
	return o.c.result(seed, func() {
		// The groups in use have the highest IDs, so only their priority takes them to the front of a backlog.
		for i := range 6 {
			o.clients = append(o.clients, &steadyClient{g: o.addSpreadGroup(2, i), writes: i < 3})
		}
		inUse := o.groups
		o.reconciles = func(n *node, g *movedGroup) bool {
			return o.replica(g, n) == nil && (n != o.stuck || slices.Contains(inUse, g)) && n.cpu.tryOpen(w.now)
		}
		for _, n := range o.c.nodes {
			n.settings.shards = 1
			n.cpu.stepCost = stepCost
			n.start()
		}
		w.every(50*time.Millisecond, func() { o.checkReads(inUse) })
		w.run(3 * time.Second)
		w.every(clientEvery, o.runClients)
		o.check(creation)
		for _, i := range w.rng.Perm(len(overloadEvents)) {
			o.check(overloadEvents[i])
		}
	})
}

func (o *overload) addSpreadGroup(topic uint64, partition int) *movedGroup {
	g := o.addGroup(replica.PartitionGroup(topic, uint32(partition)), o.c.ids()...)
	g.preferred = o.c.nodes[partition%len(o.c.nodes)]
	return g
}

func (o *overload) pass(d time.Duration) { o.w.run(o.w.now + d) }

func (o *overload) runClients() {
	for _, c := range o.clients {
		served := c.g.acked > c.acked
		c.acked = c.g.acked
		if c.writes {
			o.write(c.g)
		} else {
			served = o.askForLeader(c.g)
		}
		if served || o.excused {
			c.served = o.w.now
		}
		c.stall = max(c.stall, o.w.now-c.served)
	}
}

// askForLeader stands for a Metadata request to the first node that answers.
func (o *overload) askForLeader(g *movedGroup) (found bool) {
	for _, n := range o.c.nodes {
		if r := o.replica(g, n); r != nil && !n.paused {
			r.group.PrioritizeElection()
			n.stir()
			break
		}
	}
	return o.leader(g) != nil
}

func (o *overload) createGroups(*node) {
	for i := range idleGroups {
		o.idle = append(o.idle, o.addSpreadGroup(1, i))
	}
}

// pauseNode leaves the failover of all groups in use to two nodes, one of which has less and less CPU time.
func (o *overload) pauseNode(n *node) {
	for _, c := range o.clients {
		if leader := o.leader(c.g); leader != nil {
			transfer(leader.group, n)
		}
	}
	o.pass(35 * time.Second) // a write that a transfer has refused counts as a request
	slow := o.c.other(n)
	slow.cpu.stepCost = 3 * stepCost
	n.pause(true)
	o.passInTurns(4*time.Second, 2*electionTimeout, "at the start of a failover") // the other node's slow start overshoots
	slow.cpu.stepCost = 6 * stepCost
	o.pass(3 * time.Second)
	o.passInTurns(3*time.Second, electionTimeout, "on a node that has slowed down")
	slow.cpu.stepCost = stepCost
	n.pause(false)
}

// restartNode lets the node answer pings for a long time before it opens its idle replicas.
func (o *overload) restartNode(n *node) {
	n.died("and is restarted")
	o.pass(1500 * time.Millisecond)
	o.stuck = n
	n.start()
	o.pass(15 * time.Second)
	o.passInTurns(10*time.Second, 4*tick, "while a node opens its replicas")
	o.stuck = nil
}

// loseQuorum stops two nodes while every group is awake.
func (o *overload) loseQuorum(survivor *node) {
	o.excused = true
	o.wakeAll(nil)
	o.pass(3 * time.Second)
	for _, n := range o.c.nodes {
		if n != survivor {
			n.died("together with another node")
		}
	}
	o.pass(25 * time.Second)
	o.passInTurns(5*time.Second, electionTimeout/2, "without a quorum")
	for _, n := range o.c.nodes {
		n.start()
	}
	o.excused = false
}

func (o *overload) wakeAll(*node) {
	for _, g := range o.idle {
		o.write(g)
	}
}

// reportSlowDisk makes all of a node's leaders unfit, as its monitor would.
func (o *overload) reportSlowDisk(slow *node) {
	o.setCondition(slow, health.DiskSlow)
	o.passInTurns(5*time.Second, 7*tick, "while a node hands over its leaderships")
	o.setCondition(slow, 0)
}

func (o *overload) setCondition(of *node, c health.Condition) {
	of.host.SetFault(health.DiskSlow, c != 0)
	for _, n := range o.c.nodes {
		if n != of {
			n.host.SetCondition(of.id, c)
			of.host.SetCondition(n.id, 0)
		}
	}
	of.host.ReviewLeaderships()
}

// check runs an event, waits until the cluster has converged, and compares the elections and stalls with their limits.
func (o *overload) check(e overloadEvent) {
	w := o.w
	if w.failure != "" {
		return
	}
	for _, c := range o.clients {
		c.served = w.now
		c.stall = 0
	}
	began := w.now
	before := o.elections()
	victim := o.busiestLeader()
	o.c.faults++
	w.say("fault", "%s (node %d)", e.name, victim.id)
	e.run(o, victim)
	o.converge(e.name)

	elections := float64(o.elections()-before) / idleGroups
	var stall time.Duration
	for _, c := range o.clients {
		stall = max(stall, c.stall)
	}
	w.say("cluster", "converged after %s in %v: %.2f elections per group, longest stall %v", e.name, w.now-began, elections, stall)
	switch {
	case elections > e.elections:
		w.fail("%s: %.2f elections per group, and the limit is %v", e.name, elections, e.elections)
	case stall > stallLimit:
		w.fail("%s: a group in use was not served for %v, and the limit is %v", e.name, stall, stallLimit)
	}
}

func (o *overload) busiestLeader() *node {
	return slices.MaxFunc(o.c.nodes, func(a, b *node) int { return len(a.led()) - len(b.led()) })
}

// takeLongestTurn returns the longest turn since the previous call.
func (o *overload) takeLongestTurn() (longest time.Duration) {
	for _, n := range o.c.nodes {
		longest = max(longest, n.cpu.longest)
		n.cpu.longest = 0
	}
	return longest
}

// passInTurns lets time pass, and fails if a shard takes longer than limit for a turn meanwhile.
func (o *overload) passInTurns(d, limit time.Duration, phase string) {
	o.takeLongestTurn()
	o.pass(d)
	longest := o.takeLongestTurn()
	o.w.say("cluster", "longest turn %s: %v", phase, longest)
	if longest > limit {
		o.w.fail("a turn took %v %s, and the limit is %v", longest, phase, limit)
	}
}

func (o *overload) elections() (count int) {
	for _, g := range o.groups {
		count += len(g.leaders)
	}
	return count
}

// converge waits for a second in which the idle groups sleep, and after which their replicas agree.
func (o *overload) converge(event string) {
	for deadline := o.w.now + convergenceLimit; o.w.failure == ""; {
		for _, n := range o.c.nodes {
			n.cpu.steps = 0
		}
		o.pass(time.Second)
		why := o.unconverged()
		if why == "" {
			return
		}
		if o.w.now >= deadline {
			o.w.fail("%s: no convergence within %v: %s", event, convergenceLimit, why)
		}
	}
}

func (o *overload) unconverged() string {
	for _, n := range o.c.nodes {
		if n.cpu.steps > quietSteps || n.cpu.busyUntil > o.w.now+tick {
			return fmt.Sprintf("%v is busy", n)
		}
	}
	for _, g := range o.idle {
		leader := o.leader(g)
		if leader == nil {
			return fmt.Sprintf("group %s has no leader", g.id)
		}
		for _, n := range o.c.nodes {
			r := o.replica(g, n)
			if r == nil || r.group.Status().Leader != leader.n.id || r.group.Status().Applied != leader.group.Status().LastIndex {
				return fmt.Sprintf("%v has not caught up with group %s", n, g.id)
			}
		}
	}
	return ""
}
