package task

import "sync"

// Signal wakes the receiver of a channel of capacity 1. It does not block.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Pending is a set of items that wait for one goroutine.
type Pending[T comparable] struct {
	// Wake is signalled by each Add.
	Wake chan struct{}

	mu    sync.Mutex
	items map[T]struct{}
}

// NewPending returns an empty set.
func NewPending[T comparable]() *Pending[T] { return &Pending[T]{Wake: make(chan struct{}, 1)} }

// Add does not block.
func (p *Pending[T]) Add(item T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.items == nil {
		p.items = map[T]struct{}{}
	}
	p.items[item] = struct{}{}
	Signal(p.Wake)
}

// Take empties the set and returns its items.
func (p *Pending[T]) Take() (items map[T]struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	items, p.items = p.items, nil
	return items
}
