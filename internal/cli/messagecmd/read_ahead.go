package messagecmd

import (
	"context"
	"math"
	"sync"
	"time"
)

const (
	// minReadAhead can be sent within the default timeout at accesscmd.lowByteRate.
	minReadAhead = 16 << 10
	// readAheadHorizon is about how long an acknowledgement counts.
	readAheadHorizon = 5 * time.Second
)

// readAhead limits the unacknowledged input to what the server takes in a few seconds. A batch's timeout includes its wait behind earlier
// ones, so a full buffer would expire under a quota or on a slow link.
//
// One goroutine calls await and add. Any may call release.
type readAhead struct {
	released chan struct{}

	mu      sync.Mutex
	pending int       // bytes without an outcome
	recent  float64   // released bytes, which decay with readAheadHorizon
	updated time.Time // of recent
}

func newReadAhead() *readAhead { return &readAhead{released: make(chan struct{}, 1)} }

// await waits until another message may be read. Each pending one is released within its delivery timeout.
func (r *readAhead) await(ctx context.Context) error {
	for r.full() {
		select {
		case <-r.released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ctx.Err()
}

// full allows only half of the recent bytes, because a quota passes a batch before it is paid off. The batches would never shrink.
func (r *readAhead) full() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decay()
	return float64(r.pending) >= max(minReadAhead, r.recent/2)
}

func (r *readAhead) add(size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending += size
}

func (r *readAhead) release(size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decay()
	r.pending, r.recent = r.pending-size, r.recent+float64(size)
	select {
	case r.released <- struct{}{}:
	default:
	}
}

// decay requires r.mu.
func (r *readAhead) decay() {
	if elapsed := time.Since(r.updated); elapsed >= time.Millisecond {
		r.recent, r.updated = r.recent*math.Exp(-elapsed.Seconds()/readAheadHorizon.Seconds()), time.Now()
	}
}
