package replica

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// A replica is unfit to lead if its node has a fault or is restarting, and the group would be better off with another leader. It then
// transfers the leadership, and is refused as the target of a transfer. With a fault, it also campaigns after all others. It keeps voting
// and following as far as it can.

const (
	// drainTicks is how long a leader that cannot write waits for its own writes before a transfer. Their outcome is then unknown.
	drainTicks = 2
	// unfitSlowdown is the factor by which the election timeout of such a replica grows. It may still be the only one that can win.
	unfitSlowdown = 4
	// fullTimeouts is for how many election timeouts a node counts as full after it has refused a request for lack of space.
	fullTimeouts = 5
	// reliefTimeouts is for how many election timeouts followers that no quorum needs stop writing, once their disk has stalled.
	reliefTimeouts = 3
	// maxHungJobs is how many appends a follower queues for a hung disk.
	maxHungJobs = 4
)

func (g *Group) ownCondition() health.Condition { return g.host.Condition(g.host.cfg.NodeID) }

func (g *Group) unfit() bool { return g.hasFitterVoter(g.ownCondition()) }

// avoidsElections is false for a node that is only restarting. It may have the longest log, and passes the leadership on at no cost.
func (g *Group) avoidsElections() bool {
	return g.hasFitterVoter(g.ownCondition() &^ health.Restarting)
}

// hasFitterVoter reports whether some voter would lead better than one in the given condition. That takes a quorum which can write:
// without one, an election could end what still works.
func (g *Group) hasFitterVoter(than health.Condition) bool {
	if than == 0 {
		return false
	}
	members, writers, found := g.members.Load(), 0, false
	for _, id := range members.Voters() {
		if g.canWrite(id) {
			writers++
			found = found || g.host.Condition(membership.Node(id)).FitterThan(than) && (!than.CanWrite() || g.staysVoter(id))
		}
	}
	return found && writers >= members.Quorum()
}

// canWrite reports whether a voter is known to be able to vote and to store messages.
func (g *Group) canWrite(id uint64) bool {
	h, node := g.host, membership.Node(id)
	return h.Condition(node).CanWrite() && !h.conditions.waiting[node].Load() &&
		(node == h.cfg.NodeID || h.conditions.reported[node].Load() && g.responsive(node) && !g.recovery.FollowerSuspect(id))
}

// staysVoter is false for a voter that a move removes, which would hand the leadership back.
func (g *Group) staysVoter(id uint64) bool {
	a := g.mover.assignment.Load()
	return a.Epoch == 0 || slices.Contains(a.Voters, id)
}

// yieldIfUnfit begins a transfer, which the next tick repeats if it fails. The leader need not be ready: it may be unable to store the
// first entry of its term.
func (g *Group) yieldIfUnfit() {
	own := g.ownCondition()
	if own == 0 || !g.leadsRaft() || g.transfer.pending() {
		return
	}
	if to := g.bestTransferee(); to != 0 && g.host.Condition(membership.Node(to)).FitterThan(own) && g.unfit() {
		g.startTransfer(to, make(chan error, 1))
	}
}

// abandonsWrites reports whether a transfer that has begun goes ahead although entries are not applied here.
func (g *Group) abandonsWrites() bool {
	late := g.shard.tickedBy > 1 // its next turn may be far off
	return !g.ownCondition().CanWrite() && (late || g.host.cfg.Clock.Mono()-g.transfer.since >= drainTicks*g.host.cfg.Tick) && g.unfit()
}

// skipsElectionTick slows the election clock of an unfit replica whose vote the others do not need.
func (g *Group) skipsElectionTick() bool {
	return !g.ownCondition().CanWrite() && g.shard.lastTick/g.host.cfg.Tick%unfitSlowdown != 0 && g.unfit()
}

// sparesFollower reports whether a leader refrains from repeating its appends to a node. Raft would send up to maxSizePerMsg for each
// heartbeat that the node answers.
func (g *Group) sparesFollower(node uint64) bool {
	return g.host.Condition(node).Has(health.DiskHung) && g.hasFitterVoter(health.DiskHung)
}

// dropsAppend reports whether a follower on a stalled disk ignores an append, which the leader repeats later.
func (g *Group) dropsAppend() bool {
	h, own := g.host, g.ownCondition()
	switch {
	case !own.Stalled() || g.leadTerm != 0 || g.leader.Load() == 0:
		return false
	case own.Has(health.DiskHung) && g.jobs.len() >= maxHungJobs:
		return true // even an empty append takes memory until the earlier writes return
	}
	// At first the shard needs its time to transfer leaderships, and to refuse the requests that clients have queued.
	stalledFor := h.cfg.Clock.Mono() - time.Duration(h.conditions.stalledAt.Load())
	return g.cfg.ID != MetadataGroup && stalledFor < reliefTimeouts*h.cfg.electionTimeout() && g.unfit()
}

// refusalForSpace returns the error for a request that does not fit on this node's disk. If the other voters have space, the client is to
// retry with the next leader. The node then counts as full, even if smaller requests would fit.
func (g *Group) refusalForSpace() error {
	h, members, writers := g.host, g.members.Load(), 0
	for _, id := range members.OtherVoters() {
		if g.canWrite(id) {
			writers++
		}
	}
	if writers < members.Quorum() {
		return ErrDiskFull
	}
	h.conditions.fullUntil.Store(int64(h.cfg.Clock.Mono() + fullTimeouts*h.cfg.electionTimeout()))
	return ErrNotAdmitted
}
