package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

// failures keeps the first error of each kind.
type failures struct{ unknown, unwritten error }

func (f *failures) add(err error) {
	if errors.Is(err, ErrOutcomeUnknown) {
		f.unknown = cmp.Or(f.unknown, err)
	} else {
		f.unwritten = cmp.Or(f.unwritten, err)
	}
}

// doubts keeps what a lane does not: messages that were reported with ErrOutcomeUnknown, and that end without being written.
// Resolve has to report them.
type doubts struct {
	mu        sync.Mutex
	pending   []*sendWaiter // of Sends that returned before their outcome; the producer's buffer bounds them
	unwritten error
	// unreported is the first such failure that neither Resolve nor Flush has returned.
	unreported error
}

// follow takes over a waiter whose Send has returned.
func (d *doubts) follow(w *sendWaiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.pending) == cap(d.pending) {
		d.collect()
	}
	d.pending = append(d.pending, w)
}

// collect removes the waiters that have their outcome. An unknown one stays in its lane. It requires d.mu.
func (d *doubts) collect() {
	d.pending = slices.DeleteFunc(d.pending, func(w *sendWaiter) bool {
		select {
		case <-w.ch:
			if !errors.Is(w.err, ErrOutcomeUnknown) {
				d.unwritten = cmp.Or(d.unwritten, w.err)
			}
			return true
		default:
			return false
		}
	})
}

func (d *doubts) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unwritten = cmp.Or(d.unwritten, err)
}

// take returns and clears the first failure, and the waiters that have no outcome yet.
func (d *doubts) take() (pending []*sendWaiter, unwritten error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.collect()
	pending, unwritten = d.pending, d.unwritten
	d.pending, d.unwritten, d.unreported = nil, nil, nil
	return pending, unwritten
}

// await returns the first error of waiters from take. Those that outlast ctx are followed again.
func (d *doubts) await(ctx context.Context, pending []*sendWaiter) (first error) {
	for _, w := range pending {
		if err := waitUntil(ctx, w.ch); err != nil {
			d.follow(w)
			first = cmp.Or[error](first, &OutcomeUnknownError{Operation: "SendMessages", Cause: err})
		} else {
			first = cmp.Or(first, w.err)
			d.markReported(w.err)
		}
	}
	return first
}

func (d *doubts) keepForFlush(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unreported = cmp.Or(d.unreported, err)
}

func (d *doubts) takeForFlush() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err, d.unreported = d.unreported, nil
	return err
}

func (d *doubts) markReported(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if errors.Is(d.unreported, err) {
		d.unreported = nil
	}
}

func (d *doubts) hasUnreported() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.unreported != nil
}
