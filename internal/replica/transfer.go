package replica

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/presence"
)

const (
	// behindTicks is how long a leader waits for the target to catch up. A new leader does not know its followers' logs yet.
	behindTicks = 3
	// leaderlessTicks is how long a replica holds requests after it has lost its leader, most often to a quick transfer between two others.
	leaderlessTicks = 2
)

// leaderTransfer is the state machine of a leadership transfer. It also knows how long requests are held while there is no leader. The
// group must end a pending transfer when it stops leading, so a raft node that is used here is always a leader's.
type leaderTransfer struct {
	cfg      *Config
	presence *presence.Group

	to        uint64        // raft ID
	done      chan<- error  // nil = no transfer is pending
	since     time.Duration // Clock.Mono, like holdUntil
	begun     bool          // requests are held; until then the target is catching up
	stepped   bool          // raft was told
	holdUntil atomic.Int64  // when requests stop waiting for a leader, 0 = they do not wait; submitters read it too
	stepDown  *stepDown     // also of a solo group that begins a move; nil = none
}

func (t *leaderTransfer) pending() bool { return t.done != nil }

// tryBegin starts to hold requests once the target has caught up, and prepare reports true.
func (t *leaderTransfer) tryBegin(leader *raft.RawNode, hasCaughtUp func(uint64, tracker.Progress) bool, prepare func() bool) {
	if t.begun || t.presence.Refuses(membership.Node(t.to)) {
		return
	}
	caughtUp := false
	leader.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		caughtUp = caughtUp || id == t.to && hasCaughtUp(id, pr)
	})
	if t.begun = caughtUp && prepare(); t.begun {
		t.since = t.cfg.Clock.Mono()
		t.presence.TransferBegun() // the target will campaign regardless of promises, and may lead before this replica hears of it
	}
}

// tick ends a transfer that raft has abandoned or that could not begin.
func (t *leaderTransfer) tick(leader *raft.RawNode) {
	now := t.cfg.Clock.Mono()
	switch {
	case !t.pending(), t.awaitsMachine():
	// Raft silently abandons a transfer after an election timeout.
	case t.stepped && leader.BasicStatus().LeadTransferee != t.to, t.begun && !t.stepped && now-t.since > t.cfg.electionTimeout():
		t.fail(fmt.Errorf("%w: node %d did not become leader", ErrBusy, membership.Node(t.to)))
	case !t.begun && now-t.since > behindTicks*t.cfg.Tick:
		t.fail(ErrBehind)
	}
}

// fail ends the pending transfer of a replica that remains the leader.
func (t *leaderTransfer) fail(err error) {
	if t.stepped {
		t.presence.TransferFailed(t.cfg.Clock.Mono(), membership.Node(t.to))
	}
	t.end(err)
}

// end reports the outcome if a transfer is pending, and returns whether one was. With nil this replica has just lost the leadership.
func (t *leaderTransfer) end(err error) bool {
	if t.endStepDown(); !t.pending() {
		return false
	}
	t.done <- err
	t.done, t.begun, t.stepped = nil, false, false
	if err == nil {
		t.holdFor(t.cfg.ElectionTicks)
	}
	return true
}

// holdFor has requests wait for a leader for at most the given number of ticks.
func (t *leaderTransfer) holdFor(ticks int) {
	until := t.cfg.Clock.Mono() + time.Duration(ticks)*t.cfg.Tick
	t.holdUntil.Store(max(t.holdUntil.Load(), int64(until)))
}
