package upkeep

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/pace"
)

const (
	// uploadSlots is how many uploads a node runs at a time, and how many verifications beside them.
	uploadSlots = 4
	// slotWait is how long a job waits for a slot before it plans again. It may have a step by then that needs none.
	slotWait = 10 * time.Second
)

var errNoSlot = errors.New("all upload slots are in use")

// uploadLimits is what the tiering jobs of a node share.
type uploadLimits struct {
	copying, verifying slotQueue
	rate               *pace.Pacer
}

// slotQueue is a semaphore of uploadSlots that serves the oldest segment first. Each partition has at most one waiter.
type slotQueue struct {
	mu      sync.Mutex
	used    int
	waiters []*slotWaiter // by time
}

type slotWaiter struct {
	appended uint64
	granted  chan struct{}
}

// acquire takes a slot for a segment with an append time, or fails with errNoSlot.
func (q *slotQueue) acquire(ctx context.Context, appended uint64) error {
	w := &slotWaiter{appended, make(chan struct{})}
	q.mu.Lock()
	q.waiters = slices.Insert(q.waiters, sort.Search(len(q.waiters), func(i int) bool { return q.waiters[i].appended > appended }), w)
	q.grant()
	q.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-time.After(slotWait):
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.waiters, w); i >= 0 {
		q.waiters = slices.Delete(q.waiters, i, i+1)
		return errNoSlot
	}
	return nil // it was granted meanwhile
}

func (q *slotQueue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.used--
	q.grant()
}

// grant requires q.mu.
func (q *slotQueue) grant() {
	if q.used < uploadSlots && len(q.waiters) > 0 {
		close(q.waiters[0].granted)
		q.used, q.waiters = q.used+1, q.waiters[1:]
	}
}
