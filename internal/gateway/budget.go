package gateway

import (
	"sync"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// SmallBody does not count: it is there with one or two reads, and a lock for
// each of them would be felt.
const SmallBody = 64 << 10

// BodyBudget bounds the memory of the bodies that all connections are reading. A body is charged for its allocated memory, not for the size
// that its header announces. Otherwise a few headers without bodies could block all connections.
//
// Bodies take more as they arrive, so that all of them could wait for each
// other. Therefore one at a time may go over the limit until it is complete.
type BodyBudget struct {
	*memory.Account

	mu      sync.Mutex
	over    *BodyShare // the share that may exceed the limit, or nil
	waiters []*claim
}

// BodyShare is what one body has of a budget.
type BodyShare struct{ n int64 }

type claim struct {
	s       *BodyShare
	n       int64
	granted chan struct{}
}

// Begin returns the initial size of a body, at most want bytes: all of it while half of the budget is free, and otherwise only the amount
// that is exempt from the budget.
func (b *BodyBudget) Begin(s *BodyShare, want int) int {
	if want <= SmallBody {
		return want
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiters) > 0 || b.Used()+int64(want) > b.Size/2 {
		return SmallBody
	}
	b.take(s, int64(want))
	return want
}

// Grow enlarges a share to at least n bytes. It waits for other bodies to complete, in order of arrival. The share that may exceed the
// limit is subject to its body's timeout, so the wait ends. It returns false if gone is closed first.
func (b *BodyBudget) Grow(s *BodyShare, size int, gone <-chan struct{}) bool {
	n := int64(size) - s.n
	b.mu.Lock()
	if b.over == s || len(b.waiters) == 0 && b.admits(s, n) {
		b.take(s, n)
		b.mu.Unlock()
		return true
	}
	b.Refuse()
	w := &claim{s: s, n: n, granted: make(chan struct{})}
	b.waiters = append(b.waiters, w)
	b.mu.Unlock()
	select {
	case <-w.granted:
		return true
	case <-gone:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, o := range b.waiters {
		if o == w {
			b.waiters = append(b.waiters[:i], b.waiters[i+1:]...)
			b.grant()
			break
		}
	}
	return false // also when it was granted at the same moment: Release gives it back
}

// admits reports whether n more bytes fit, or this share may go over the limit
// from now on. The mutex is held.
func (b *BodyBudget) admits(s *BodyShare, n int64) bool {
	if b.Used()+n <= b.Size {
		return true
	}
	if b.over == nil {
		b.over = s
	}
	return b.over == s
}

// take adds n bytes to a share. It requires the mutex.
func (b *BodyBudget) take(s *BodyShare, n int64) {
	s.n += n
	b.Add(n)
}

// Release returns a whole share to the budget.
func (b *BodyBudget) Release(s *BodyShare) {
	if s.n == 0 {
		return
	}
	b.mu.Lock()
	b.Add(-s.n)
	s.n = 0
	if b.over == s {
		b.over = nil
	}
	b.grant()
	b.mu.Unlock()
}

// grant serves the waiting shares. It requires the mutex.
func (b *BodyBudget) grant() {
	for len(b.waiters) > 0 && b.admits(b.waiters[0].s, b.waiters[0].n) {
		w := b.waiters[0]
		b.waiters[0] = nil
		b.waiters = b.waiters[1:]
		b.take(w.s, w.n)
		close(w.granted)
	}
}
