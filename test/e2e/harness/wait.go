package harness

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// Patience is the bound of waits that have no reason for another one: long, because a slow machine is no failure.
const Patience = time.Minute

// ErrNotYet says that a condition does not hold yet, when there is nothing more to say.
var ErrNotYet = errors.New("not yet")

// Until is [testwait.Poller.Until] at a pace that suits real processes.
func Until(ctx context.Context, limit time.Duration, what string, condition func(context.Context) error) error {
	return testwait.Slow.Until(ctx, limit, what, condition)
}

// Eventually is Until for a test: it fails the test at once.
func Eventually(t testing.TB, limit time.Duration, what string, condition func(context.Context) error) {
	t.Helper()
	if err := Until(t.Context(), limit, what, condition); err != nil {
		t.Fatal(err)
	}
}

// Await receives from a channel, or fails the test.
func Await[T any](t testing.TB, limit time.Duration, what string, from <-chan T) T {
	t.Helper()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case v := <-from:
		return v
	case <-timer.C:
		t.Fatalf("waited %v for %s", limit, what)
		panic("unreachable")
	}
}
