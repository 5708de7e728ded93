package simstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// ErrInjected is the error of every simulated fault.
var ErrInjected = errors.New("simulated store failure")

// Op is a kind of request.
type Op uint8

// The kinds of requests.
const (
	Put Op = iota
	Get
	List
	Delete
	opCount
)

// Faults describes how a store misbehaves. The zero value is a perfect store. Fields of type float64 are probabilities per request.
type Faults struct {
	Latency   time.Duration // to the first byte
	Bandwidth int64         // bytes per second and request; 0 = unlimited

	Down bool // requests fail
	Hang bool // requests wait until their context ends or Hang is cleared

	Errors      float64 // a request fails without an effect
	BrokenReads float64 // a download or a listing fails halfway
	LostReplies float64 // a Put or Delete takes effect and fails
	LateWrites  float64 // a Put or Delete fails, and takes effect after LateBy
	LateBy      time.Duration

	// Before is called for each name of a request, without a lock. It may block, and its error fails the request.
	Before func(ctx context.Context, op Op, name string) error
}

type lateWrite struct {
	due   time.Time
	apply func()
}

// SetFaults replaces the faults. Late writes that are under way still take effect.
func (s *Store) SetFaults(f Faults) {
	defer s.lock()()
	close(s.changed)
	s.faults, s.changed = f, make(chan struct{})
}

// lock locks the store, and applies the late writes that are due.
func (s *Store) lock() (unlock func()) {
	s.mu.Lock()
	for len(s.late) > 0 && !time.Now().Before(s.late[0].due) {
		s.late[0].apply()
		s.late = s.late[1:]
	}
	return s.mu.Unlock
}

func (s *Store) happens(probability float64) bool {
	defer s.lock()()
	return s.random.Float64() < probability
}

// admit counts and delays a request, and returns the faults that apply to the rest of it.
func (s *Store) admit(ctx context.Context, op Op, names ...string) (Faults, error) {
	s.mu.Lock()
	s.counts[op]++
	for s.faults.Hang && ctx.Err() == nil {
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
	f := s.faults
	s.mu.Unlock()
	if f.Latency > 0 {
		clock.Sleep(ctx, f.Latency)
	}
	if f.Before != nil {
		for _, name := range names {
			if err := f.Before(ctx, op, name); err != nil {
				return f, err
			}
		}
	}
	if f.Down || s.happens(f.Errors) {
		return f, ErrInjected
	}
	return f, ctx.Err()
}

// write calls apply with the lock held, now or late.
func (s *Store) write(apply func()) error {
	defer s.lock()()
	if s.random.Float64() < s.faults.LateWrites {
		s.late = append(s.late, lateWrite{time.Now().Add(s.faults.LateBy), apply})
		slices.SortStableFunc(s.late, func(a, b lateWrite) int { return a.due.Compare(b.due) })
		return ErrInjected
	}
	if apply(); s.random.Float64() < s.faults.LostReplies {
		return ErrInjected
	}
	return nil
}
