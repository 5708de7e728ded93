package admission

import (
	"cmp"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/scale"
)

const (
	// reserveShares is how many times a partition's part fits into what is left of the reserve.
	reserveShares = 64
	// promptCommit is the longest commit that shows that a partition does not share a saturated link or disk.
	promptCommit = period / 2
	// slowestDrain is the rate, in windows of a partition per period, below which excess counts as stuck.
	slowestDrain = 0.25
	// retryWindow is how long the position of a canceled waiter is kept for its retry, which may have to wait for a quota first.
	retryWindow = 10 * time.Second
)

// Limits are the sizes of the windows, in bytes.
type Limits struct {
	// Window is the excess that a partition may have. The node's window and the reserve are each twice as large.
	Window int64
	// MaxPending limits a partition whatever it has committed; see [memory.Fits].
	MaxPending int64
}

// DefaultWindow returns the [Limits.Window] of a node.
func DefaultWindow() int64 { return int64(scale.AdmissionWindow.Or(1 << 20)) }

// Flow is the state of one partition. The zero value is ready to use with one Scheduler.
type Flow struct {
	pending   int64 // bytes that have entered, and have no outcome
	excess    int64 // the part of pending in the node's window
	reserved  int64 // the part of pending in the reserve
	committed recentBytes
	latency   latencySample
	waiters   []*Waiter  // oldest first
	vacated   []position // of canceled waiters
	due       int64      // of its turn, or of the one that its last waiter has left; 0 = that was served
	epoch     uint32     // of excess
	hasTurn   bool       // it is in Scheduler.turns
	prompt    bool       // its last outcome was a commit within promptCommit
}

func (f *Flow) add(now time.Duration, size int64) {
	f.pending += size
	f.latency.enter(now, f.pending)
}

// Waiter is a write that could not enter at once.
type Waiter struct {
	position

	flow     *Flow
	size     int64
	retry    bool          // it has resumed a position
	admitted chan struct{} // closed once it has entered
}

// position orders the waiters of a partition. A queue can be longer than a sender waits at a time, so its next write resumes the position.
type position struct {
	sender  uint64
	since   time.Duration // when it first waited
	expires time.Duration // once vacated
}

// Scheduler holds the windows of a node. Times are readings of a monotonic clock; an older one than the latest has no effect.
type Scheduler struct {
	limits Limits
	now    time.Duration

	excess    int64
	reserved  int64
	committed recentBytes   // of excess
	drainedAt time.Duration // when excess was last committed, or began
	epoch     uint32        // increases whenever stuck excess is no longer counted

	// turns are the partitions whose oldest waiter needs only the node's window, by Flow.due and then by arrival. A turn is due at the value
	// of served at which an equal share for each partition would have covered that waiter.
	turns   []*Flow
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
	case f.reserved+excess <= (2*s.limits.Window-s.reserved)/reserveShares || s.mayOvertake(f, size):
		s.admitToReserve(f, size)
	default:
		return false
	}
	return true
}

// Force admits a request that must not wait for writes.
func (s *Scheduler) Force(f *Flow, size int64) { f.pending += size }

// Enqueue adds a waiter after TryEnter has failed. sender is equal for a write and its retry.
func (s *Scheduler) Enqueue(f *Flow, size int64, sender uint64) *Waiter {
	w := &Waiter{position: position{sender: sender, since: s.now}, flow: f, size: size, admitted: make(chan struct{})}
	s.expirePositions(f)
	if i := slices.IndexFunc(f.vacated, func(p position) bool { return p.sender == sender }); i >= 0 {
		w.position = f.vacated[i]
		w.retry = true
		f.vacated = slices.Delete(f.vacated, i, i+1)
	}
	at, _ := slices.BinarySearchFunc(f.waiters, w.since+1, func(w *Waiter, since time.Duration) int { return cmp.Compare(w.since, since) })
	f.waiters = slices.Insert(f.waiters, at, w)
	s.waiting++
	s.reconsider(f)
	return w
}

// Cancel removes a waiter. It returns false if that has been admitted.
func (s *Scheduler) Cancel(now time.Duration, w *Waiter) bool {
	s.now = max(s.now, now)
	f := w.flow
	at := slices.Index(f.waiters, w)
	if at < 0 {
		return false
	}
	w.expires = s.now + retryWindow
	f.vacated = append(f.vacated, w.position)
	s.remove(f, at)
	s.reconsider(f)
	return true
}

func (s *Scheduler) expirePositions(f *Flow) {
	f.vacated = slices.DeleteFunc(f.vacated, func(p position) bool { return p.expires < s.now })
	if len(f.vacated) == 0 {
		f.vacated = nil // an idle partition keeps no memory
	}
}

// Leave releases bytes that have their outcome. committed is the part of them that was committed.
func (s *Scheduler) Leave(now time.Duration, f *Flow, bytes, committed int64) {
	s.now = max(s.now, now)
	f.pending -= bytes
	f.latency.leave(s.now, bytes)
	f.committed.add(s.now, f.latency.recentPart(committed))
	f.prompt = committed > 0 && f.latency.took <= promptCommit

	reserved := min(f.reserved, bytes)
	f.reserved -= reserved
	s.reserved -= reserved

	s.dropStaleExcess(f)
	excess := min(f.excess, bytes-reserved)
	if excess > 0 {
		f.excess -= excess
		s.excess -= excess
		s.committed.add(s.now, f.latency.recentPart(min(excess, committed)))
	}
	if excess > 0 && committed > 0 { // writes that fail and return show no progress
		s.drainedAt = s.now
	}
	s.expirePositions(f)
	s.reconsider(f)
}

// Advance sets the time. It stops counting excess that drains more slowly than any usable link would: those partitions are stuck for a
// reason of their own, and must not keep the node's window closed.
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

// Recheck is Advance for a partition with waiters, which may use what others have left of the reserve since.
func (s *Scheduler) Recheck(now time.Duration, f *Flow) {
	s.Advance(now)
	s.reconsider(f)
}

// Both windows are open until they are full, whatever the size of the next write. Otherwise small writes could starve a large one.

func (s *Scheduler) partitionOpen(f *Flow, size int64) bool {
	return f.pending < f.committed.total(s.now)+s.limits.Window && memory.Fits(f.pending, size, s.limits.MaxPending)
}

func (s *Scheduler) nodeOpen() bool { return s.excess < s.committed.total(s.now)+2*s.limits.Window }

// excessOf counts all of a slow partition's bytes. Its commits come in bursts, and if each could be replaced without the
// node's window, the partitions together could hold any amount.
func (s *Scheduler) excessOf(f *Flow, size int64) int64 {
	if f.latency.slow() {
		return size
	}
	return min(size, max(0, f.pending+size-f.committed.total(s.now)))
}

// mayOvertake reports whether a write may use the first half of the reserve. The node's window may be full of writes for one slow
// follower, and a partition that commits promptly evidently does not depend on that follower.
func (s *Scheduler) mayOvertake(f *Flow, size int64) bool {
	return f.prompt && f.latency.age(s.now) <= promptCommit && s.reserved+s.excessOf(f, size) <= s.limits.Window
}

func (s *Scheduler) admitToReserve(f *Flow, size int64) {
	excess := s.excessOf(f, size)
	f.add(s.now, size)
	f.reserved += excess
	s.reserved += excess
}

func (s *Scheduler) admit(f *Flow, size int64) {
	if s.excess == 0 {
		s.drainedAt = s.now
	}
	s.dropStaleExcess(f)
	excess := s.excessOf(f, size)
	f.add(s.now, size)
	f.excess += excess
	s.excess += excess
}

// dropStaleExcess forgets a partition's excess if the node no longer counts it.
func (s *Scheduler) dropStaleExcess(f *Flow) {
	if f.epoch != s.epoch {
		f.epoch = s.epoch
		f.excess = 0
	}
}

// reconsider must follow each change that can open a partition's window, or gives it another oldest waiter.
func (s *Scheduler) reconsider(f *Flow) {
	for s.oldestFits(f) && s.excessOf(f, f.waiters[0].size) == 0 {
		s.admitOldest(f, s.admit)
	}
	s.requestTurn(f)
	s.dispatch()
	for s.oldestFits(f) && s.mayOvertake(f, f.waiters[0].size) {
		s.admitOldest(f, s.admitToReserve)
	}
}

// oldestFits reports whether a partition has a waiter that its own window would admit.
func (s *Scheduler) oldestFits(f *Flow) bool {
	return len(f.waiters) > 0 && s.partitionOpen(f, f.waiters[0].size)
}

func (s *Scheduler) requestTurn(f *Flow) {
	if f.hasTurn || !s.oldestFits(f) {
		return
	}
	f.hasTurn = true
	if w := f.waiters[0]; !w.retry || f.due == 0 {
		f.due = s.served + w.size
	}
	at, _ := slices.BinarySearchFunc(s.turns, f.due+1, func(f *Flow, due int64) int { return cmp.Compare(f.due, due) })
	s.turns = slices.Insert(s.turns, at, f)
}

// dispatch admits waiters while the node's window is open. A partition whose own window has closed has pending bytes, whose outcome renews
// its turn.
func (s *Scheduler) dispatch() {
	for len(s.turns) > 0 && s.nodeOpen() {
		f := s.turns[0]
		s.endTurn(f)
		s.served = max(s.served, f.due)
		f.due = 0
		if s.oldestFits(f) {
			s.admitOldest(f, s.admit)
			s.requestTurn(f)
		}
	}
}

func (s *Scheduler) admitOldest(f *Flow, admit func(*Flow, int64)) {
	w := f.waiters[0]
	admit(f, w.size)
	s.remove(f, 0)
	close(w.admitted)
}

func (s *Scheduler) endTurn(f *Flow) {
	f.hasTurn = false
	at := slices.Index(s.turns, f)
	s.turns = slices.Delete(s.turns, at, at+1)
}

// remove leaves the partition's turn to the next waiter, if it has one.
func (s *Scheduler) remove(f *Flow, at int) {
	s.waiting--
	f.waiters = slices.Delete(f.waiters, at, at+1)
	if len(f.waiters) > 0 {
		return
	}
	f.waiters = nil
	if f.hasTurn {
		s.endTurn(f)
	}
}
