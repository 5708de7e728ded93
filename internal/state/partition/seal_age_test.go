package partition

import (
	"testing"
	"time"
)

// Each seal causes the next check, and takes long enough for the messages behind it to reach a tiny age.
func TestTinySealAgeDoesNotChainSeals(t *testing.T) {
	s := newShelf(t, 1<<20)
	for range 500 {
		s.send(1, 10)
		s.clock.Advance(5 * time.Millisecond)
		s.due(Retention{Expiry: never, SealAge: 1000})
	}
	if segments := len(s.log.Segments()); segments != 3 {
		t.Errorf("%d segments after 2.5 s, want 3", segments)
	}
}
