// Package testwait lets a test wait for a condition that has no event of its own. It works on the real clock and in virtual time.
package testwait

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Timeout bounds a wait. It is generous because a slow machine is not a failure, so a test must not use it as an assertion.
const Timeout = time.Minute

// A Poller checks a condition repeatedly. The pause between two checks is a tenth of the time waited so far, within the poller's bounds.
type Poller struct{ MinPause, MaxPause time.Duration }

var (
	// Fast is for cheap conditions within the process.
	Fast = Poller{2 * time.Millisecond, 2 * time.Millisecond}
	// Slow is for conditions that query other processes, which need the CPU themselves.
	Slow = Poller{5 * time.Millisecond, 100 * time.Millisecond}
)

// For is Fast.For.
func For(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Fast.For(t, what, holds)
}

// For waits until holds returns true, and fails the test after [Timeout]. It may be called from a cleanup function.
func (p Poller) For(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !p.Holds(Timeout, holds) {
		t.Fatalf("waited %v for %s", Timeout, what)
	}
}

// Holds reports whether holds returns true within limit. The last check starts after limit has passed.
func (p Poller) Holds(limit time.Duration, holds func() bool) bool {
	for began := time.Now(); ; time.Sleep(p.pause(began)) {
		expired := time.Since(began) >= limit
		if ok := holds(); ok || expired {
			return ok
		}
	}
}

// Until waits until condition returns nil. If limit passes or ctx ends first, it returns an error that wraps the condition's last one.
// The condition's context ends with the wait.
func (p Poller) Until(ctx context.Context, limit time.Duration, what string, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var last error
	for began := time.Now(); ; {
		err := condition(ctx)
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err // the error of an interrupted check says less than the previous one
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waited %v for %s: %w", limit, what, last)
		case <-time.After(p.pause(began)):
		}
	}
}

func (p Poller) pause(began time.Time) time.Duration {
	return min(max(time.Since(began)/10, p.MinPause), p.MaxPause)
}
