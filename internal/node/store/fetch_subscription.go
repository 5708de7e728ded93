package store

import (
	"sync"
	"sync/atomic"
)

// Subscriber is told that a fetch from a partition may have a different result: its offsets or its leadership have changed.
type Subscriber interface {
	// PartitionChanged is called on the group's goroutine, or after a load from the object store. It must not block, subscribe or cancel.
	PartitionChanged()
}

// Subscription is a request for one notification. One goroutine at a time may renew or cancel it.
type Subscription struct {
	Subscriber Subscriber

	list *subscriptions // the last one that it was added to
	at   int            // its index there plus one, or 0 once it is removed; guarded by list.mu
}

// subscriptions are those of one partition. A notification removes them, so commits cost nothing for consumers that are not fetching.
type subscriptions struct {
	any atomic.Bool // false implies that all is empty
	mu  sync.Mutex
	all []*Subscription
}

// Subscribe has s notified of the next change. Earlier changes are not reported, so it must precede the fetch.
func (p *Partition) Subscribe(s *Subscription) {
	l := &p.subscriptions
	if s.list != l {
		s.Cancel()
		s.list = l
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.at == 0 {
		l.all = append(l.all, s)
		s.at = len(l.all)
		l.any.Store(true)
	}
}

// Cancel ends the subscription. The subscriber is not called after it has returned.
func (s *Subscription) Cancel() {
	l := s.list
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.list = nil; s.at == 0 {
		return
	}
	last := len(l.all) - 1
	l.all[s.at-1], l.all[last].at = l.all[last], s.at
	l.all[last] = nil
	l.all, s.at = l.all[:last], 0
}

func (l *subscriptions) notify() {
	if !l.any.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.all {
		s.at = 0
		s.Subscriber.PartitionChanged()
	}
	clear(l.all)
	l.all = l.all[:0]
	l.any.Store(false)
}
