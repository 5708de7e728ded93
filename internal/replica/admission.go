package replica

import (
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/replica/admission"
)

// admissionWindow is [admission.Limits.Window].
const admissionWindow = 1 << 20

var errNoLongerWanted = errors.New("replica: the request's client has left")

// Paced is a Request that carries a producer's data, and enters a log only if that can commit it soon. Other requests are small or limited
// at their source, and must not wait behind a backlog of data.
type Paced interface{ Paced() }

// groupFlow is a group's part of the admission state.
type groupFlow struct {
	pending int64          // bytes of requests without an outcome; requires shard.inbox.mu
	window  admission.Flow // belongs to Host.gate
}

func newGate(cfg *Config) *admission.Gate {
	limits := admission.Limits{Window: int64(scale.AdmissionWindow.Or(admissionWindow)), MaxPending: cfg.MaxGroupBytes}
	return admission.NewGate(limits, cfg.Clock.Mono)
}

// Wait describes how a request waits for its turn.
type Wait struct {
	// Waited is the time since an earlier attempt began to wait, whose position the request resumes.
	Waited time.Duration
	// Wanted, if set, is asked during the wait, which ends once it returns false.
	Wanted func() bool
}

// SubmitWaiting is Submit with the details of its wait.
func (g *Group) SubmitWaiting(ctx context.Context, r Request, wait Wait) error {
	if err := g.admissible(r); err != nil {
		return err
	}
	run, err := g.shard.inbox.put(waitLimit{ctx, wait}, g, r, true)
	if run {
		g.shard.inbox.signal()
	}
	return err
}

// waitLimit says how long a request may wait. With the zero value it does not wait.
type waitLimit struct {
	ctx context.Context
	Wait
}

// enterWindow admits a request to the windows of its partition and its node. It must leave them after a success.
func (g *Group) enterWindow(p waitLimit, r Request, size int64) error {
	gate := g.host.gate
	_, paced := r.(Paced)
	switch {
	case !paced || !g.ready.Load(): // a replica that does not lead refuses at once
		gate.Force(&g.flow.window, size)
		return nil
	case p.ctx != nil:
		return gate.Enter(p.ctx, &g.flow.window, size, p.Waited, func() error { return g.checkWaiter(p.Wanted) })
	case gate.TryEnter(&g.flow.window, size):
		return nil
	}
	return ErrBusy
}

// checkWaiter returns an error if a request has no reason to wait any longer.
func (g *Group) checkWaiter(wanted func() bool) error {
	switch {
	case !g.ready.Load():
		return ErrNotAdmitted
	case wanted != nil && !wanted():
		return errNoLongerWanted
	}
	return nil
}
