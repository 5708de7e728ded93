package admission

import (
	"context"
	"sync"
	"time"
)

// recheckInterval is how often a waiter asks whether it can enter, and whether to cancel its wait.
const recheckInterval = 100 * time.Millisecond

// Gate is a [Scheduler] that is safe for concurrent use. Its lock also guards the flows, and no other lock is taken under it.
type Gate struct {
	mono func() time.Duration

	mu        sync.Mutex
	scheduler *Scheduler
}

// NewGate returns a gate that reads the time from a monotonic clock.
func NewGate(limits Limits, mono func() time.Duration) *Gate {
	return &Gate{mono: mono, scheduler: NewScheduler(limits)}
}

// TryEnter is [Scheduler.TryEnter].
func (g *Gate) TryEnter(f *Flow, size int64) bool {
	now := g.mono()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.scheduler.TryEnter(now, f, size)
}

// Force is [Scheduler.Force].
func (g *Gate) Force(f *Flow, size int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.scheduler.Force(f, size)
}

// Leave is [Scheduler.Leave].
func (g *Gate) Leave(now time.Duration, f *Flow, bytes, committed int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.scheduler.Leave(now, f, bytes, committed)
}

// Waiting is [Scheduler.Waiting].
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.scheduler.Waiting()
}

// Enter waits for a write's turn. It gives up once ctx ends or check returns an error, and returns that error.
func (g *Gate) Enter(ctx context.Context, f *Flow, size int64, sender uint64, check func() error) error {
	w := g.enqueue(f, size, sender)
	if w == nil {
		return nil
	}
	err := g.await(ctx, w, check)
	if err != nil && g.cancel(w) {
		return err
	}
	return nil
}

// enqueue returns nil if the write has entered at once.
func (g *Gate) enqueue(f *Flow, size int64, sender uint64) *Waiter {
	now := g.mono()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.scheduler.TryEnter(now, f, size) {
		return nil
	}
	return g.scheduler.Enqueue(f, size, sender)
}

func (g *Gate) await(ctx context.Context, w *Waiter, check func() error) error {
	ticker := time.NewTicker(recheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-w.admitted:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
		if err := check(); err != nil {
			return err
		}
		g.recheck(w.flow)
	}
}

func (g *Gate) recheck(f *Flow) {
	now := g.mono()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.scheduler.Recheck(now, f)
}

func (g *Gate) cancel(w *Waiter) bool {
	now := g.mono()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.scheduler.Cancel(now, w)
}
