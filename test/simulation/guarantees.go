package simulation

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// readinessLag is how long a node may report that it is ready after it has been damaged.
const readinessLag = 1500 * time.Millisecond

// keepWithinGuarantees makes half of the plans stay within the guarantees, but fewer with one node, which survives no damage. The steps
// enforce that when they run, so the edits only keep them from being wasted.
func keepWithinGuarantees(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x77697468696e))
	percent, substitutes := 55, []string{"power loss", "lost disk", "missing directory"}
	if p.Cluster.Nodes == 1 {
		percent, substitutes = 25, []string{"kill"}
	}
	if p.WithinGuarantees = rng.IntN(100) < percent; !p.WithinGuarantees {
		return
	}
	p.Cluster.Skew = 0
	if slices.ContainsFunc(p.Workloads, func(w Workload) bool { return findWorkload(w.Row).neverReads }) {
		p.Cluster.SmallMemory = false
	}
	for i, t := range p.Topics {
		if t.Factor == 1 && !oneIn(rng, 8) { // a sole replica forbids damage to a whole node
			p.Topics[i].Factor = 0
		}
	}
	for range 2 {
		s := generateStep(rng, p, *findRow(pick(rng, substitutes...)), nil)
		s.At, s.Stays, s.PeersDown = s.At/2, false, 0
		p.Steps = append(p.Steps, s)
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		if r := findRow(s.Row); !s.Mirrored && (r.exceeds || r.damages && p.Cluster.Nodes == 1) {
			s.Row = pick(rng, substitutes...)
		}
		if findRow(s.Row).damages { // leaves time for a repair, and for the next damage
			s.Lasts /= 4
		}
	}
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}

// awaitPermission reports whether the step may begin. Within the guarantees, damage waits for the repair of the other nodes.
func (s *step) awaitPermission() bool {
	if !s.plan.WithinGuarantees {
		return true
	}
	waited := false
	for ; s.row.damages && s.history.AwaitsRepair(s.node.name); waited = true {
		if !s.sleepUntil(s.troubleOver, observeEvery/2) {
			return false
		}
	}
	if waited {
		s.rec.saw(repairAwaited)
	}
	return !s.row.exceeds && !s.node.gone.Load()
}

// limitFactor tells the model that topics may have as few as so many replicas. It returns false if the plan does not permit that.
func (s *step) limitFactor(replicas int, topics ...string) bool {
	if !s.history.TryLimitFactor(replicas, topics...) {
		return false
	}
	s.inflict(func() {})
	return true
}

// permitSkew returns the error that a step may give to clocks, or 0. The guarantees cover one step forward at a time.
func (s *step) permitSkew(skew time.Duration) time.Duration {
	switch {
	case !s.plan.WithinGuarantees:
		return skew
	case s.history.ClockInDoubt():
		return 0
	}
	return skew.Abs()
}

// mayStartAhead reports whether the guarantees cover a start with the node's clock ahead: two peers must be able to contradict it.
func (n *node) mayStartAhead() bool {
	peers := without(n.w.members(), n)
	return len(peers) >= 2 && time.Duration(n.skew.Load()) > time.Minute &&
		!slices.ContainsFunc(peers, func(peer *node) bool { return peer.skew.Load() != 0 })
}

// confirmRepairs believes the nodes that report that they are ready, as an operator does who replaces one disk after the other.
func (w *world) confirmRepairs(v *view) {
	if len(v.moves) > 0 || w.realClock { // readiness ignores the destinations of moves
		return
	}
	for _, n := range w.reachable() {
		if n.readyIn(v) && !n.hasDiskFault() && w.history.Repaired(n.name, v.at-readinessLag) {
			w.log("observer", "%s is ready again", n.name)
		}
	}
}

func (n *node) hasDiskFault() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.diskFaults) > 0
}

// settle flushes all disks of a recovered cluster, if every follower has what was committed in the previous view. It reports whether so.
func (w *world) settle(previous, v *view) bool {
	for p, g := range v.groups {
		if slices.ContainsFunc(g.Followers, func(f wire.FollowerState) bool { return f.Match < previous.groups[p].Commit }) {
			return false
		}
	}
	w.settleBefore(previous.at)
	return true
}

// settleBefore requires that all replicas have written what was committed before a time.
func (w *world) settleBefore(at model.Time) {
	for _, n := range w.members() {
		n.withDisk(flush)
	}
	w.history.Settle(at)
	w.log("observer", "all disks are flushed")
}
