package replica

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/replica/admission"
)

var errWaitCanceled = errors.New("replica: wait for admission canceled")

// Paced is a Request that carries a producer's data, and enters a log only if that can commit it soon. Other requests are small or limited
// at their source, and must not wait behind a backlog of data.
type Paced interface {
	// Sender is equal for a request and its retry, which resumes its position among the waiting ones.
	Sender() uint64
}

// groupFlow is a group's part of the admission state.
type groupFlow struct {
	pending int64          // bytes of requests without an outcome; requires shard.inbox.mu
	window  admission.Flow // belongs to Host.gate
}

func newGate(cfg *Config) *admission.Gate {
	limits := admission.Limits{Window: admission.DefaultWindow(), MaxPending: cfg.MaxGroupBytes}
	return admission.NewGate(limits, cfg.Clock.Mono)
}

// SubmitWhile is Submit that also gives up once keepWaiting returns false. That is called only during a wait, and may be nil.
func (g *Group) SubmitWhile(ctx context.Context, r Request, keepWaiting func() bool) error {
	if err := g.admissible(r); err != nil {
		return err
	}
	run, err := g.shard.inbox.put(waitLimit{ctx, keepWaiting}, g, r, true)
	if run {
		g.shard.inbox.signal()
	}
	return err
}

// waitLimit says how long a request may wait. With the zero value it does not wait.
type waitLimit struct {
	ctx         context.Context
	keepWaiting func() bool // may be nil
}

// enterWindow admits a request to the windows of its partition and its node. It must leave them after a success.
func (g *Group) enterWindow(p waitLimit, r Request, size int64) error {
	gate := g.host.gate
	write, paced := r.(Paced)
	switch {
	case !paced || !g.mayPropose(): // the write will be refused at once
		gate.Force(&g.flow.window, size)
		return nil
	case p.ctx != nil:
		return gate.Enter(p.ctx, &g.flow.window, size, write.Sender(), func() error { return g.checkWaiter(p.keepWaiting) })
	case gate.TryEnter(&g.flow.window, size):
		return nil
	}
	return ErrBusy
}

// mayPropose reports whether a request that arrives now may enter the log. A replica that awaits an election, or has just won one, may
// hold its requests and propose them all once it is ready, so they must fit the windows too.
func (g *Group) mayPropose() bool { return g.awaitsElection() || Role(g.role.Load()) == Leader }

// checkWaiter returns an error if a request has no reason to wait any longer.
func (g *Group) checkWaiter(keepWaiting func() bool) error {
	switch {
	case !g.mayPropose():
		return ErrNotAdmitted
	case keepWaiting != nil && !keepWaiting():
		return errWaitCanceled
	}
	return nil
}
