package store

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// waiters are the goroutines that wait for a partition in AwaitPassed. The zero value is empty.
type waiters struct {
	count atomic.Int32 // lets a commit skip the mutex
	mu    sync.Mutex
	set   map[chan struct{}]struct{}
}

func (w *waiters) add(wake chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.set == nil {
		w.set = map[chan struct{}]struct{}{}
	}
	w.set[wake] = struct{}{}
	w.count.Store(int32(len(w.set)))
}

func (w *waiters) remove(wake chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.set, wake)
	w.count.Store(int32(len(w.set)))
}

// wake does not block.
func (w *waiters) wake() {
	if w.count.Load() == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for wake := range w.set {
		signal(wake)
	}
}

// AwaitPassed blocks until one of the partitions, which this node leads, may have more to read or another leader, or until ctx ends.
// It starts no goroutine, however many partitions there are.
func (s *Store) AwaitPassed(ctx context.Context, ends []End) {
	wake := make(chan struct{}, 1)
	for _, e := range ends {
		e.Part.waiters.add(wake)
	}
	// What happened before that has woken nobody.
	if cat := s.Catalog(); !slices.ContainsFunc(ends, func(e End) bool { return e.Passed(cat) || e.Part.Follows() }) {
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
	for _, e := range ends {
		e.Part.waiters.remove(wake)
	}
}
