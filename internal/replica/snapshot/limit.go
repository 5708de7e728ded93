package snapshot

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxTransfers limits a node's concurrent offers, downloads and served requests, each separately.
	maxTransfers = 8
	// maxMoves is how many of them may fill learners. The rest is reserved for voters, whose groups are short of a replica.
	maxMoves = maxTransfers - 2

	// MinMoveRate is the lowest rate limit, in bytes per second. Below it, concurrent copies could time out between two chunks.
	MinMoveRate = 1 << 20
	// paceBurst is the size of the token bucket, as the time in which it fills.
	paceBurst = 100 * time.Millisecond
)

// slots limits concurrent transfers of one kind. A move takes a slot of both semaphores.
type slots struct{ all, moves chan struct{} }

func newSlots() slots { return slots{make(chan struct{}, maxTransfers), make(chan struct{}, maxMoves)} }

func (s slots) tryAcquire(move bool) bool {
	if move && !trySend(s.moves) {
		return false
	}
	acquired := trySend(s.all)
	if move && !acquired {
		<-s.moves
	}
	return acquired
}

func trySend(c chan<- struct{}) bool {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) acquire(ctx context.Context, move bool) error {
	if move {
		select {
		case s.moves <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	select {
	case s.all <- struct{}{}:
		return nil
	case <-ctx.Done():
		if move {
			<-s.moves
		}
		return ctx.Err()
	}
}

func (s slots) release(move bool) {
	<-s.all
	if move {
		<-s.moves
	}
}

// Pacer is a token bucket that limits a rate of bytes, such as that of all moves in one direction.
type Pacer struct {
	rate  int64        // bytes per second, 0 = unlimited
	total atomic.Int64 // bytes that have asked to pass

	mu     sync.Mutex
	paidAt time.Time // when the bytes admitted so far are paid for
}

// NewPacer returns a pacer for a rate in bytes per second; 0 = unlimited.
func NewPacer(rate int64) *Pacer { return &Pacer{rate: rate} }

// Wait returns when n more bytes may pass.
func (p *Pacer) Wait(ctx context.Context, n int64) error {
	if p.total.Add(n); p.rate == 0 {
		return nil
	}
	p.mu.Lock()
	if full := time.Now().Add(-paceBurst); p.paidAt.Before(full) {
		p.paidAt = full
	}
	p.paidAt = p.paidAt.Add(time.Duration(n) * time.Second / time.Duration(p.rate))
	delay := time.Until(p.paidAt)
	p.mu.Unlock()
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
