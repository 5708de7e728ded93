package clock

import (
	"testing"
	"time"
)

func TestSuspendCountsAsElapsedTime(t *testing.T) {
	t.Parallel()
	suspended, reads := time.Hour, 0 // before the process started
	m := newSuspendMeter(func() time.Duration { reads++; return suspended })
	for _, step := range []struct {
		name                      string
		wall, mono, suspend, want time.Duration
		reads                     int
	}{
		{"running", time.Second, time.Second, 0, time.Second, 0},
		{"resumed", 62 * time.Second, 2 * time.Second, time.Minute, 62 * time.Second, 1},
		{"running again", 63 * time.Second, 3 * time.Second, 0, 63 * time.Second, 0},
		{"wall clock stepped forward", time.Hour, 4 * time.Second, 0, 64 * time.Second, 1},
		{"wall clock stepped back", 0, 5 * time.Second, -time.Microsecond, 65 * time.Second, 1},
	} {
		suspended, reads = suspended+step.suspend, 0
		if got := m.elapsed(step.wall, step.mono); got != step.want || reads != step.reads {
			t.Errorf("%s: %v after %d system calls, want %v after %d", step.name, got, reads, step.want, step.reads)
		}
	}
}
