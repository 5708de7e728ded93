package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// skewTolerance is how far the wall clock may move against the monotonic clock before the kernel is asked whether it was suspended.
const skewTolerance = time.Millisecond

// suspendMeter counts the time that the machine spent suspended. Go's monotonic clock stops meanwhile on Linux, so a leader would wake up
// with a lease that has long expired for the other nodes.
//
// Reading CLOCK_BOOTTIME takes a system call, and leases are checked on every poll. A suspend also moves the wall clock against the
// monotonic clock, which is cheap to see, so the kernel is asked only then.
type suspendMeter struct {
	sinceBoot func() time.Duration // total time in suspend

	mu    sync.Mutex // serializes updates
	base  time.Duration
	skew  atomic.Int64 // at the last update
	total atomic.Int64
}

func newSuspendMeter(sinceBoot func() time.Duration) *suspendMeter {
	return &suspendMeter{sinceBoot: sinceBoot, base: sinceBoot()}
}

// elapsed returns the time since the meter was created, including suspends, given what the wall clock and the monotonic clock have counted.
func (m *suspendMeter) elapsed(wall, mono time.Duration) time.Duration {
	if skew := wall - mono; (skew - time.Duration(m.skew.Load())).Abs() > skewTolerance {
		m.mu.Lock()
		m.total.Store(max(m.total.Load(), int64(m.sinceBoot()-m.base)))
		m.skew.Store(int64(skew)) // last, so that a reader of the new skew also sees the new total
		m.mu.Unlock()
	}
	return mono + time.Duration(m.total.Load())
}
