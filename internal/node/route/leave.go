package route

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// The removal of a node closes its peer links, so a send that it is forwarding would have an unknown outcome. Iggy 0.9's clients repeat
// such a send in a new session, which duplicates it. The node therefore stops forwarding just before it is removed.

// leavePause is how long a node forwards no sends. It resumes by itself, since the removal may fail or be undone.
const leavePause = 10 * time.Second

// sendGate counts the forwarded sends in flight, and can refuse new ones for a while.
type sendGate struct {
	inFlight    atomic.Int64
	closedUntil atomic.Int64 // Clock.Mono; 0 = never closed
}

// enter admits a send, which must then call leave.
func (g *sendGate) enter(now func() time.Duration) bool {
	g.inFlight.Add(1) // before the check, so that closing the gate either sees this send or stops it
	if g.closed(now) {
		g.leave()
		return false
	}
	return true
}

func (g *sendGate) closed(now func() time.Duration) bool {
	until := g.closedUntil.Load()
	return until != 0 && now() < time.Duration(until)
}

func (g *sendGate) leave() { g.inFlight.Add(-1) }

var leaveCall = NodeCall[None, None]{Code: cluster.CodeLeave, Effect: command.Idempotent, Request: Empty, Reply: Empty, Bare: true}

// PrepareRemoval has another node stop forwarding sends, and waits until those in flight are answered or ctx ends.
func (r *Router) PrepareRemoval(ctx context.Context, node uint64) {
	if node == r.cfg.Peers.Self() {
		return
	}
	// A node that does not answer has failed, and its clients are in doubt anyway.
	_, _ = leaveCall.Call(ctx, r, node, None{})
}

func (r *Router) serveLeave(ctx context.Context, _ None) (None, error) {
	r.sends.closedUntil.Store(int64(r.now() + leavePause))
	for r.sends.inFlight.Load() > 0 {
		if !clock.Sleep(ctx, store.RetryInterval) {
			return None{}, wire.ErrTransientNotAccepted
		}
	}
	return None{}, nil
}

func (r *Router) now() time.Duration { return r.cfg.Clock.Mono() }
