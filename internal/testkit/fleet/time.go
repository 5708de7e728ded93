package fleet

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

const ClockDay = 24 * time.Hour

// SkewClock gives machine i a wall clock that is wrong by what was last passed to set.
func (f *Fleet) SkewClock(i int, initial time.Duration) (set func(time.Duration)) {
	var skew atomic.Int64
	skew.Store(int64(initial))
	f.Skew = map[int]func() time.Duration{i: func() time.Duration { return time.Duration(skew.Load()) }}
	return func(d time.Duration) {
		skew.Store(int64(d))
		time.Sleep(2 * time.Second)
	}
}

// WantTook checks the virtual time that has passed, with a tolerance of 200 ms.
func WantTook(t *testing.T, what string, began time.Time, want time.Duration) {
	t.Helper()
	if took := time.Since(began); (took - want).Abs() > 200*time.Millisecond {
		t.Errorf("%s took %v, want %v", what, took, want)
	}
}

// Patience limits a wait for something that should happen at once.
const Patience = 30 * time.Second

// Eventually waits for a condition, and fails the test if it does not hold in time.
func Eventually(t testing.TB, ok func() bool) {
	t.Helper()
	testwait.For(t, "the condition", ok)
}

// Promptly is virtual time: a few round trips, and far less than any wait for a partition.
const Promptly = 100 * time.Millisecond

// StallBound is how long a fault may keep a client from a partition that has a quorum.
const StallBound = 3 * time.Second

// FaultSettles is how long the nodes may take to notice a fault.
const FaultSettles = 6 * time.Second
