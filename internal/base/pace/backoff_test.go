package pace

import (
	"math"
	"testing"
	"time"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	const ms = time.Millisecond
	for n, want := range map[int]time.Duration{
		0: 100 * ms, 1: 200 * ms, 3: 800 * ms, 4: time.Second, 40: time.Second, math.MaxInt: time.Second,
	} {
		if got := Backoff(n, 100*ms, time.Second); got != want {
			t.Errorf("retry %d: %v, want %v", n, got, want)
		}
	}
}
