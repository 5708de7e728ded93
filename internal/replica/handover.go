package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// Handing leadership over. From the moment that a transfer starts, new requests are held. What is in the log already is committed and
// applied first, so that nothing is left whose outcome this node could not tell. Then raft asks the other replica to take over. What was
// held fails with ErrNotAdmitted when the new leader is known here, not before, so that the submitter finds the new leader in Status. A new
// leader holds what arrives before it may admit.
//
// A replica that is suspect has no vote and would not take over: requests would wait for an election timeout and be none the
// further. Nor would one that is fenced, or in time one that lacks much of the log. None of them is chosen, and a transfer to one
// does not begin.

// planTransfer schedules a leadership transfer. done receives the outcome, and must be buffered. Requests continue until beginTransfer.
func (g *Group) planTransfer(to uint64, done chan<- error) {
	switch {
	case !g.phase.active() || !g.admits:
		done <- ErrNotLeader
	case to == g.members.Load().Self():
		done <- nil
	case g.transfer.pending():
		done <- fmt.Errorf("%w: a leadership transfer to node %d is in progress", ErrBusy, membership.Node(g.transfer.to))
	case !g.members.Load().IsVoter(to):
		done <- fmt.Errorf("replica: group %s: node %d is not a voter", g.cfg.ID, membership.Node(to))
	default:
		g.startTransfer(to, done)
	}
}

func (g *Group) startTransfer(to uint64, done chan<- error) {
	g.presence.Wake()
	g.transfer.to, g.transfer.done, g.transfer.since = to, done, g.host.cfg.Clock.Mono()
	g.recovery.Probe(to)
	g.shard.touch(g)
}

// stepTransfer lets raft begin when nothing is in flight any more.
func (g *Group) stepTransfer() {
	t := &g.transfer
	if !t.begun || t.stepped || (g.waiters.len() > 0 || g.applied.Load() != g.last.Load() || g.jobs.len() > 0) && !g.abandonsWrites() {
		return
	}
	t.stepped = true
	g.rn.TransferLeader(t.to)
	g.collect()
}

// cancelTransfer gives up a transfer to a node that leaves.
func (g *Group) cancelTransfer(to uint64) {
	if !g.transfer.pending() || membership.Node(g.transfer.to) != to {
		return
	}
	if g.transfer.stepped {
		g.rn.TransferLeader(g.members.Load().Self()) // a transfer to itself is how raft gives one up
	}
	g.transfer.fail(fmt.Errorf("%w: node %d is shutting down", ErrBusy, to))
	g.shard.touch(g) // for the held requests
}

// holds reports whether requests wait instead of being proposed or refused.
func (g *Group) holds() bool {
	switch {
	case g.closing() || g.halted:
		return false
	case g.admits:
		// On a full disk the change cannot be applied, and propose rejects every request.
		return g.transfer.begun || g.mover.holdsRequests() && !g.full.Load()
	case g.state == raft.StateLeader:
		return true // until its first entry is applied, or it steps down
	}
	return g.awaitsElection() && !g.presence.Dormant() // without ticks nothing would release them
}

// awaitsElection reports whether the group has lost its leader so recently that requests wait for the next one. Any goroutine.
func (g *Group) awaitsElection() bool {
	until := time.Duration(g.transfer.holdUntil.Load())
	return until != 0 && g.leader.Load() == 0 && g.host.cfg.Clock.Mono() <= until
}

// HandOver calls TransferLeaderships, and then announces that this node is leaving, so that the others need not wait for a timeout.
// Afterwards its groups only follow, requests fail with ErrNotAdmitted, and within an election timeout it takes all peers for dead.
// It returns how many groups were not transferred before ctx was done. Close calls it if it has not been called.
func (h *Host) HandOver(ctx context.Context) (left int, err error) {
	left = h.TransferLeaderships(ctx)
	if h.goodbye(); left > 0 {
		return left, fmt.Errorf("%w: leadership transfer failed for %d groups", ErrBehind, left)
	}
	return 0, nil
}

// TransferLeaderships transfers all of this node's leaderships to nodes that can take over immediately, where there are any. It returns
// how many groups were not transferred before ctx was done. The node may become a leader again.
func (h *Host) TransferLeaderships(ctx context.Context) (left int) {
	h.mu.RLock()
	var led []*Group
	for _, g := range h.groups {
		if g != nil && Role(g.role.Load()) == Leader && !g.members.Load().Sole() {
			led = append(led, g)
		}
	}
	h.mu.RUnlock()
	var failed atomic.Int64
	var transfers errgroup.Group
	transfers.SetLimit(handOverParallel)
	for _, g := range led {
		transfers.Go(func() error {
			if g.handOver(ctx) != nil {
				failed.Add(1)
			}
			return nil
		})
	}
	_ = transfers.Wait() // failures are counted
	return int(failed.Load())
}

const handOverParallel = 256

// handOver transfers the leadership to the first of the other replicas that accepts it.
func (g *Group) handOver(ctx context.Context) error {
	for {
		to, err := g.awaitTransferee(ctx)
		if err != nil || to == 0 {
			return cmp.Or(err, ErrBehind)
		}
		switch err = await(ctx, g, "transfer leadership", func(done chan<- error) { g.planTransfer(to, done) }); {
		case err == nil:
			return g.awaitLeader(ctx)
		case Role(g.role.Load()) != Leader:
			return nil
		case ctx.Err() != nil:
			return err
		}
		// It is lagging, or another transfer is in progress. Either may change after a tick.
		select {
		case <-time.After(g.host.cfg.Tick):
		case <-ctx.Done():
		}
	}
}

// awaitTransferee returns bestTransferee. If a running voter says that it does not follow, it gets a few ticks to take that back: a
// follower that has just been woken says so until the leader's next heartbeat, and it may be the best choice.
func (g *Group) awaitTransferee(ctx context.Context) (uint64, error) {
	refuses := func(id uint64) bool {
		return g.presence.Refuses(membership.Node(id)) && g.presence.Up(membership.Node(id))
	}
	type choice struct { // from one query, since a refusal could arrive between two
		best      uint64
		undecided bool
	}
	for range behindTicks {
		c, err := query(ctx, g, "transfer leadership", func() choice {
			best := g.bestTransferee()
			refused := g.phase == phaseReplicating && g.leadTerm != 0 && slices.ContainsFunc(g.members.Load().OtherVoters(), refuses)
			return choice{best, refused && !g.isIdealTransferee(best)}
		})
		if err != nil || !c.undecided {
			return c.best, err
		}
		if !clock.Sleep(ctx, g.host.cfg.Tick) {
			break
		}
	}
	return query(ctx, g, "transfer leadership", g.bestTransferee)
}

func (g *Group) isIdealTransferee(id uint64) bool {
	return id != 0 && g.host.Condition(membership.Node(id)) == 0
}

// awaitLeader waits until the other node leads, so that it has this one's vote. When all nodes stop at the same time it may have left
// before it did: no replica campaigns then, and there is nothing to wait for.
func (g *Group) awaitLeader(ctx context.Context) error {
	for g.leader.Load() == 0 && ctx.Err() == nil {
		// Without controls nothing is known of the other voters.
		alone, err := query(ctx, g, "transfer leadership", func() bool {
			return g.host.controls != nil && (!g.phase.active() || g.presence.OtherVotersDown())
		})
		if alone {
			return ErrBehind
		} else if errors.Is(err, ErrStopped) {
			return err
		}
		tick, cancel := context.WithTimeout(ctx, g.host.cfg.Tick)
		_ = g.wait(tick, func() bool { return g.leader.Load() != 0 }) // the loop looks at what came of it
		cancel()
		if Role(g.role.Load()) == Fenced || Role(g.role.Load()) == Stopped {
			return nil
		}
	}
	return nil
}

// bestTransferee is the fittest voter with the most of the log among those that would take over at once, 0 = there is none.
// Among equally fit ones, it avoids a voter that a move removes.
func (g *Group) bestTransferee() uint64 {
	if g.phase != phaseReplicating || g.leadTerm == 0 {
		return 0
	}
	var best uint64
	var most tracker.Progress
	var doubted []uint64
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		if id == g.members.Load().Self() || typ != raft.ProgressTypePeer {
			return
		}
		if g.recovery.FollowerSuspect(id) {
			doubted = append(doubted, id)
			return
		}
		node := membership.Node(id)
		if pr.State != tracker.StateReplicate || !g.responsive(node) {
			return
		}
		condition, rival := g.host.Condition(node), g.host.Condition(membership.Node(best))
		if condition.Has(health.DiskHung) || best != 0 && rival.FitterThan(condition) {
			return
		}
		if best != 0 && condition == rival && g.staysVoter(id) != g.staysVoter(best) {
			if g.staysVoter(id) {
				best = id
				most = pr
			}
			return
		}
		if best == 0 || condition.FitterThan(rival) ||
			pr.Match > most.Match || pr.Match == most.Match && g.cfg.ID.Rank(id) > g.cfg.ID.Rank(best) {
			best, most = id, pr
		}
	})
	for _, id := range doubted {
		g.recovery.Probe(id) // for the next time
	}
	return best
}

// responsive reports whether the group's replica on another node runs and follows. Until the first heartbeat of its shard arrives, the
// node's liveness stands in for it.
func (g *Group) responsive(node uint64) bool {
	if g.presence.Refuses(node) || g.presence.Absent(node) {
		return false
	}
	return g.host.controls == nil || g.presence.Up(node) || g.presence.Unheard(node) && g.host.Alive(node)
}

// goodbye tells the other nodes that this one leads nothing any more, keeps no lease, and asks for no votes.
func (h *Host) goodbye() {
	if h.leaving.Swap(true) || h.controls == nil {
		return
	}
	h.doOnShards((*shard).endLeases)
}

// endLeases ends this node's part as a leader. The last shard to do so says goodbye.
func (s *shard) endLeases() {
	for _, g := range s.groups {
		if g.members.Load().Sole() {
			continue
		}
		g.presence.EndLease()
		if g.admits {
			s.touch(g)
		}
	}
	// The goodbye frees the others of their promises, so every shard has to have ended its leases before.
	if s.host.left.Add(1) < int64(len(s.host.shards)) {
		return
	}
	s.presence.Goodbye()
}
