package admission

import (
	"cmp"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
)

const (
	// reserveShares is how many times a partition's part fits into what is left of the reserve.
	reserveShares = 64
	// slowestDrain is the rate, in windows of a partition per period, below which excess counts as stuck.
	slowestDrain = 0.25
)

// Limits are the sizes of the windows, in bytes.
type Limits struct {
	// Window is the excess that a partition may have. The node's window and the reserve are each twice as large.
	Window int64
	// MaxPending limits a partition whatever it has committed; see [memory.Fits].
	MaxPending int64
}

// Flow is the state of one partition. The zero value is ready to use with one Scheduler.
type Flow struct {
	pending   int64 // bytes that have entered, and have no outcome
	excess    int64 // the part of pending in the node's window
	reserved  int64 // the part of pending in the reserve
	committed recentBytes
	latency   latencySample
	waiters   []*Waiter // oldest first
	epoch     uint32    // of excess
	hasTurn   bool      // it is in Scheduler.turns
}

func (f *Flow) add(now time.Duration, size int64) {
	f.pending += size
	f.latency.enter(now, f.pending)
}

// Waiter is a write that could not enter at once.
type Waiter struct {
	flow     *Flow
	size     int64
	since    time.Duration
	admitted chan struct{} // closed once it has entered
}

// turn is a partition whose oldest waiter needs only the node's window.
type turn struct {
	flow *Flow
	due  int64 // the value of Scheduler.served at which an equal share for each partition would have covered that waiter
}

// Scheduler holds the windows of a node. Times are readings of a monotonic clock; an older one than the latest has no effect.
type Scheduler struct {
	limits Limits
	now    time.Duration

	excess    int64
	reserved  int64
	committed recentBytes   // of excess
	drainedAt time.Duration // when excess last fell, or began
	epoch     uint32        // counts the times that excess was written off

	turns   []turn // by due, and then in the order of arrival
	served  int64
	waiting int
}

// NewScheduler returns one without any commits.
func NewScheduler(limits Limits) *Scheduler { return &Scheduler{limits: limits} }

// Waiting returns the number of waiters.
func (s *Scheduler) Waiting() int { return s.waiting }

// TryEnter admits a write unless it has to wait. Leave must follow each admission.
func (s *Scheduler) TryEnter(now time.Duration, f *Flow, size int64) bool {
	s.Advance(now)
	if len(f.waiters) > 0 || !s.partitionOpen(f, size) {
		return false
	}
	excess := s.excessOf(f, size)
	switch {
	case excess == 0 || len(s.turns) == 0 && s.nodeOpen():
		s.admit(f, size)
	case f.reserved+excess <= (2*s.limits.Window-s.reserved)/reserveShares:
		f.add(s.now, size)
		f.reserved += excess
		s.reserved += excess
	default:
		return false
	}
	return true
}

// Force admits a request that must not wait for writes.
func (s *Scheduler) Force(f *Flow, size int64) { f.pending += size }

// Enqueue adds a waiter after TryEnter has failed. since is when the write first arrived, so that a retry resumes its position.
func (s *Scheduler) Enqueue(f *Flow, size int64, since time.Duration) *Waiter {
	w := &Waiter{flow: f, size: size, since: since, admitted: make(chan struct{})}
	at, _ := slices.BinarySearchFunc(f.waiters, since+1, func(w *Waiter, since time.Duration) int { return cmp.Compare(w.since, since) })
	f.waiters = slices.Insert(f.waiters, at, w)
	s.waiting++
	s.requestTurn(f)
	s.dispatch()
	return w
}

// Cancel removes a waiter. It returns false if that has been admitted.
func (s *Scheduler) Cancel(w *Waiter) bool {
	f := w.flow
	at := slices.Index(f.waiters, w)
	if at < 0 {
		return false
	}
	s.remove(f, at)
	if at == 0 && f.hasTurn && len(f.waiters) == 0 { // a successor inherits the turn, or a partition of impatient clients would get none
		f.hasTurn = false
		s.turns = slices.DeleteFunc(s.turns, func(t turn) bool { return t.flow == f })
	}
	s.requestTurn(f)
	s.dispatch()
	return true
}

// Leave releases bytes that have their outcome. committed is the part of them that was committed.
func (s *Scheduler) Leave(now time.Duration, f *Flow, bytes, committed int64) {
	s.now = max(s.now, now)
	f.pending -= bytes
	f.committed.add(s.now, committed)
	f.latency.leave(s.now, bytes)

	reserved := min(f.reserved, bytes)
	f.reserved -= reserved
	s.reserved -= reserved

	s.renew(f)
	excess := min(f.excess, bytes-reserved)
	if excess > 0 {
		f.excess -= excess
		s.excess -= excess
		s.committed.add(s.now, min(excess, committed))
		s.drainedAt = s.now
	}
	s.requestTurn(f)
	s.dispatch()
}

// Advance sets the time. It writes off excess that drains more slowly than any usable link would: those partitions are stuck for a reason
// of their own, and must not keep the node's window closed.
func (s *Scheduler) Advance(now time.Duration) {
	s.now = max(s.now, now)
	if len(s.turns) == 0 {
		return
	}
	windows := float64(s.excess) / float64(s.limits.Window)
	if s.now-s.drainedAt >= time.Duration(windows/slowestDrain*float64(period)) {
		s.epoch++
		s.excess = 0
		s.dispatch()
	}
}

// Both windows are open until they are full, whatever the size of the next write. Otherwise small writes could starve a large one.

func (s *Scheduler) partitionOpen(f *Flow, size int64) bool {
	return f.pending < f.committed.total(s.now)+s.limits.Window && memory.Fits(f.pending, size, s.limits.MaxPending)
}

func (s *Scheduler) nodeOpen() bool { return s.excess < s.committed.total(s.now)+2*s.limits.Window }

// excessOf counts all of a slow partition's bytes. Its commits come in lumps, and if each lump could be replaced for free, the partitions
// together could hold any amount.
func (s *Scheduler) excessOf(f *Flow, size int64) int64 {
	if f.latency.slow {
		return size
	}
	return min(size, max(0, f.pending+size-f.committed.total(s.now)))
}

func (s *Scheduler) admit(f *Flow, size int64) {
	if s.excess == 0 {
		s.drainedAt = s.now
	}
	s.renew(f)
	excess := s.excessOf(f, size)
	f.add(s.now, size)
	f.excess += excess
	s.excess += excess
}

// renew forgets a partition's excess if that has been written off.
func (s *Scheduler) renew(f *Flow) {
	if f.epoch != s.epoch {
		f.epoch = s.epoch
		f.excess = 0
	}
}

// requestTurn must follow each change that can open a partition's window, or gives it another oldest waiter.
func (s *Scheduler) requestTurn(f *Flow) {
	if f.hasTurn || len(f.waiters) == 0 || !s.partitionOpen(f, f.waiters[0].size) {
		return
	}
	f.hasTurn = true
	due := s.served + f.waiters[0].size
	at, _ := slices.BinarySearchFunc(s.turns, due+1, func(t turn, due int64) int { return cmp.Compare(t.due, due) })
	s.turns = slices.Insert(s.turns, at, turn{f, due})
}

// dispatch admits waiters while the node's window is open.
func (s *Scheduler) dispatch() {
	for len(s.turns) > 0 && s.nodeOpen() {
		next := s.turns[0]
		s.turns = slices.Delete(s.turns, 0, 1)
		s.served = next.due
		f := next.flow
		f.hasTurn = false
		w := f.waiters[0]
		if !s.partitionOpen(f, w.size) {
			continue // it has pending bytes, whose outcome renews its turn
		}
		s.admit(f, w.size)
		s.remove(f, 0)
		close(w.admitted)
		s.requestTurn(f)
	}
}

func (s *Scheduler) remove(f *Flow, at int) {
	s.waiting--
	f.waiters = slices.Delete(f.waiters, at, at+1)
	if len(f.waiters) == 0 {
		f.waiters = nil // an idle partition keeps no memory
	}
}
