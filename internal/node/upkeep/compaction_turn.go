package upkeep

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// passTurn lets one pass run at a time. At most one pass per partition waits. The zero value is ready to use.
type passTurn struct {
	mu      sync.Mutex
	taken   bool
	waiting []waitingPass // in order of arrival
}

type waitingPass struct {
	gain    uint64
	granted chan struct{}
}

// take waits for the turn of a pass that may free some bytes. ctx must be the service's: once it has ended, the turn is not passed on.
func (t *passTurn) take(ctx context.Context, gain uint64) error {
	w := waitingPass{gain, make(chan struct{})}
	t.mu.Lock()
	if t.taken {
		t.waiting = append(t.waiting, w)
	} else {
		t.taken = true
		close(w.granted)
	}
	t.mu.Unlock()
	select {
	case <-w.granted:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// release gives the turn to the pass that has waited longest or, if space is short, to the one that may free most.
func (t *passTurn) release(short bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.taken = len(t.waiting) > 0; !t.taken {
		return
	}
	next := t.waiting[0]
	if short {
		next = slices.MaxFunc(t.waiting, func(a, b waitingPass) int { return cmp.Compare(a.gain, b.gain) })
	}
	t.waiting = slices.DeleteFunc(t.waiting, func(w waitingPass) bool { return w == next })
	close(next.granted)
}
