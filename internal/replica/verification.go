package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Before a voter is demoted, the voters that stay scrub their whole logs, and repair them while its copy still exists. The leader repeats
// its request on every tick. A replica keeps its verdict for as long as it is asked, so one scrub serves all demotions of an assignment,
// under any leader. If a new voter replaces the old one, the scrub precedes its promotion too: an even number of voters tolerates no more
// failures than one fewer, and two of them may share a zone.

const (
	// verdictLife is how long a replica keeps a verdict, or works on one, without being asked.
	verdictLife = time.Minute
	// verifyParallel is how many segments a node verifies at a time for demotions.
	verifyParallel = 4
	// verifySpeedup is the rate of that work relative to Config.MoveRate: every voter reads what a move copies once.
	verifySpeedup = 4
)

// verdict is the state of a replica's log. The values are part of the peer protocol.
type verdict uint8

const (
	verdictPending verdict = iota
	verdictIntact          // or it lacks only records that no replica has
	verdictDamaged         // the repair is being retried
)

// verification is a group's part in this. It belongs to the shard, and exists only in groups that have lost or are losing a voter.
type verification struct {
	own     *logCheck
	reports map[uint64]checkReport // by raft ID, on the leader
}

type checkReport struct {
	verdict verdict
	left    int64
	epoch   uint64
	at      time.Duration
}

// logCheck is the scrub of one log for one assignment.
type logCheck struct {
	epoch   uint64
	log     *segment.Log
	asked   atomic.Int64 // Clock.Mono
	left    atomic.Int64 // bytes
	verdict atomic.Uint32
	running atomic.Bool

	// Owned by the attempt while one is running, and otherwise by the shard.
	pending        []segment.Info
	retryAt, pause time.Duration
}

// awaitIntactCopies returns the step that a leader takes in place of a demotion or of the promotion before it, or the step itself once it
// is safe. Replicas that are not healthy are not waited for, provided that a majority of those that stay is verified.
func (m *Mover) awaitIntactCopies(step membership.Step, healthy []uint64) membership.Step {
	members, dead := m.Members(), m.assignment.Load().Dead
	var staying []uint64
	switch {
	case !m.g.host.cfg.VerifyCopies:
		return step
	case step.Action == membership.Demote && !slices.Contains(dead, step.Replica):
		staying = members.Staying(step.Replica)
	case step.Action == membership.Promote && members.ReplacesVoter() && !slices.ContainsFunc(dead, members.IsVoter):
		staying = members.TargetVoters()
	default:
		return step
	}
	needed := len(staying)/2 + 1
	if staying = slices.DeleteFunc(staying, func(id uint64) bool { return !slices.Contains(healthy, id) }); len(staying) < needed {
		return membership.Step{Action: membership.AwaitQuorum}
	}
	for _, id := range staying {
		switch found := m.requestVerdict(id, members.Epoch()); {
		case found == verdictDamaged:
			step = membership.Step{Action: membership.AwaitRepair, Replica: id}
		case found != verdictIntact && step.Action != membership.AwaitRepair:
			step = membership.Step{Action: membership.Verify, Replica: id}
		}
	}
	return step
}

// requestVerdict asks a replica, and returns its recent answer.
func (m *Mover) requestVerdict(id, epoch uint64) verdict {
	g, v := m.g, m.verifying()
	if id == m.Members().Self() {
		v.reports[id] = m.checkLog(epoch)
	} else {
		g.sendSide(side.Message{Kind: side.Verify, To: id, Term: g.term.Load(), Nonce: epoch})
	}
	if r := v.reports[id]; r.epoch == epoch && g.host.cfg.Clock.Mono()-r.at < g.host.cfg.electionTimeout() {
		return r.verdict
	}
	return verdictPending
}

func (m *Mover) verifying() *verification {
	if m.verification == nil {
		m.verification = &verification{reports: map[uint64]checkReport{}}
	}
	return m.verification
}

// handleVerification takes a side.Verify or side.Verified message.
func (m *Mover) handleVerification(msg side.Message) {
	g := m.g
	switch {
	case msg.Term != g.term.Load():
	case msg.Kind == side.Verify:
		r := m.checkLog(msg.Nonce)
		g.sendSide(side.Message{
			Kind: side.Verified, To: msg.From, Term: msg.Term, Nonce: r.epoch, Flags: uint8(r.verdict), Index: uint64(r.left),
		})
	default:
		m.verifying().reports[msg.From] = checkReport{verdict(msg.Flags), int64(msg.Index), msg.Nonce, g.host.cfg.Clock.Mono()}
	}
}

// bytesToVerify returns what the replicas still have to read, as they have last reported it.
func (m *Mover) bytesToVerify() (left int64) {
	for _, r := range m.verifying().reports {
		if r.epoch == m.Members().Epoch() {
			left += r.left
		}
	}
	return left
}

// checkLog returns the local verdict for an assignment, and starts the work that is due.
func (m *Mover) checkLog(epoch uint64) checkReport {
	g, v := m.g, m.verifying()
	now, c := g.host.cfg.Clock.Mono(), v.own
	if c == nil || c.epoch != epoch || c.log != g.log || c.lapsed(now) {
		c = &logCheck{epoch: epoch, log: g.log, pending: g.log.Segments()}
		c.left.Store(fileBytes(c.pending))
		v.own = c
	}
	c.asked.Store(int64(now))
	if !c.running.Load() && len(c.pending) > 0 && now >= c.retryAt && !g.closing() {
		c.running.Store(true)
		g.host.background(func() { c.attempt(g.host, &g.repairer) })
	}
	return checkReport{verdict(c.verdict.Load()), max(c.left.Load(), 0), epoch, now}
}

func (c *logCheck) lapsed(now time.Duration) bool {
	return now-time.Duration(c.asked.Load()) >= verdictLife
}

// attempt scrubs the pending segments, and keeps those that it could not verify or repair.
func (c *logCheck) attempt(h *Host, r *repairer) {
	defer c.running.Store(false)
	ctx, cancel := context.WithCancel(h.life)
	defer cancel()
	pace := func(n int) error {
		if c.left.Add(-int64(n)); c.lapsed(h.cfg.Clock.Mono()) {
			cancel()
		}
		return errors.Join(ctx.Err(), h.verifyRate.Wait(ctx, int64(n)))
	}
	c.left.Store(fileBytes(c.pending))
	result := verdictPending
	c.pending = slices.DeleteFunc(c.pending, func(s segment.Info) bool {
		select {
		case h.verifySlots <- struct{}{}:
			defer func() { <-h.verifySlots }()
		case <-ctx.Done():
			return false
		}
		left, err := r.scrub(ctx, c.log, s.File, pace)
		if err == nil || lostEverywhere(left, err) {
			return true
		}
		if !interrupted(ctx, err) {
			result = verdictDamaged
		}
		return false
	})
	if len(c.pending) == 0 {
		c.pending, result = nil, verdictIntact
	}
	c.pause = min(max(2*c.pause, repairPauseMin), repairPauseMax)
	c.retryAt = h.cfg.Clock.Mono() + c.pause
	c.verdict.Store(uint32(result))
}

// lostEverywhere reports whether the other replicas have nothing that could improve a segment. A range is repaired only as a whole, so
// they may have parts of one that spans several records.
func lostEverywhere(left []segment.CorruptRange, err error) bool {
	return errors.Is(err, ErrNoCopy) && !slices.ContainsFunc(left, func(d segment.CorruptRange) bool { return d.NextIndex > d.Index+1 })
}

func fileBytes(segments []segment.Info) (n int64) {
	for _, s := range segments {
		n += s.FileBytes
	}
	return n
}
