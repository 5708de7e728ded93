package client

import (
	"context"
	"errors"
	"slices"
	"time"
)

var errNotRemembered = errors.New("nothing to resolve: ContinueOnUnknown does not track writes of unknown outcome")

// Resolve determines the outcomes of the writes of unknown outcome that block their partitions. It retries them, and also waits for the
// producer's other pending writes, until ctx is done or, if ctx has no deadline, for the delivery timeout. It returns nil if all of them
// were applied, now or earlier, and so were all other messages that Send or Flush has reported with ErrOutcomeUnknown since the last
// Resolve or Abandon. Apart from those, it does not wait for writes that are blocked by another producer's unresolved write.
//
// A write can be retried for 8 minutes after it was sent. After that Resolve returns ErrOutcomeUnknown until [Producer.Abandon] is called.
func (p *Producer) Resolve(ctx context.Context) error {
	if p.cfg.continueOnUnknown {
		return errNotRemembered
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.cfg.deliveryTimeout)
		defer cancel()
	}
	select {
	case p.resolving <- struct{}{}:
		defer func() { <-p.resolving }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	pending, unwritten := p.doubts.take()
	p.pushOpen()
	due, _ := ctx.Deadline()
	parts := p.all()
	var list []*waiter
	for _, pp := range parts {
		list = append(list, pp.lane.resolve(p, due)...)
	}
	errs := []error{unwritten}
	if p.closed.Load() {
		errs = append(errs, ErrClosed) // which may have given up what was undecided
	}
	for _, w := range list {
		if err := waitUntil(ctx, w.done); err != nil {
			errs = append(errs, err)
			break
		}
	}
	errs = append(errs, p.doubts.await(ctx, pending))
	for _, pp := range parts {
		pp.lane.unresolve(p)
	}
	for _, w := range list {
		<-w.done // or on its way
		errs = append(errs, w.result.err)
	}
	return errors.Join(errs...)
}

// Abandon gives up the producer's writes of unknown outcome, and unblocks their partitions. It does not affect the writes of other
// producers.
func (p *Producer) Abandon() {
	for _, pp := range p.all() {
		pp.lane.abandon(p)
	}
	_, _ = p.doubts.take() // they are given up too
}

func (ln *lane) resolve(p *Producer, due time.Time) []*waiter {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	list := ln.core.resolve(p, time.Now(), due)
	if len(list) > 0 {
		ln.start() // there is a client: with it its producers close, and leave nothing here
		ln.notify()
	}
	return list
}

func (ln *lane) unresolve(p *Producer) {
	var fx effects
	ln.mu.Lock()
	ln.core.unresolve(p, &fx)
	ln.mu.Unlock()
	ln.apply(&fx)
	ln.notify()
}

func (ln *lane) abandon(p *Producer) {
	var fx effects
	ln.mu.Lock()
	ln.core.abandon(p, &fx)
	ln.mu.Unlock()
	ln.apply(&fx)
	ln.notify()
}

// undecided: its owner was told that the outcome is unknown, and has to decide. Only
// the owner's decision ends that, or an answer that says that it was applied.
func (w *write) undecided() bool { return !w.awaited() && w.decider != nil }

// writes yields every write and whether it is blocked. The caller may remove the write. An undecided write blocks all later ones, except
// those that another producer has already sent and is resolving, so Resolve never depends on another producer's decision.
func (k *laneCore) writes(yield func(w *write, blocked bool) bool) {
	var deciders []*Producer // of the undecided so far
	for i := 0; i < len(k.list); {
		w := k.list[i]
		blocked := len(deciders) > 0 && (w.again == nil || w.on == nil || slices.Contains(deciders, w.decider))
		if !yield(w, blocked) {
			return
		}
		if i == len(k.list) || k.list[i] != w {
			continue
		}
		if w.undecided() {
			deciders = append(deciders, w.decider)
		}
		i++
	}
}

// resolve has what p has to decide about sent again until the deadline, and gives
// who will be told the outcomes of all that p has here.
func (k *laneCore) resolve(p *Producer, now, due time.Time) (list []*waiter) {
	for w, blocked := range k.writes {
		if w.decider != p || blocked && w.on == nil {
			continue
		}
		if w.isTold {
			w.since, w.due = now, due
			k.verified = false // the topic may have been recreated since
		}
		w.again = &waiter{done: make(chan struct{})}
		list = append(list, w.again)
	}
	return list
}

// unresolve ends what resolve began: writes that are still unknown become undecided again. Otherwise they could complete without any caller
// receiving the outcome.
func (k *laneCore) unresolve(p *Producer, fx *effects) {
	for _, w := range k.list {
		if w.decider == p && w.again != nil {
			fx.told = append(fx.told, toldWrite{w, w.again, outcome{err: k.unknown(w)}})
			w.again = nil
		}
	}
}

// abandon decides for p: its writes of unknown outcome are given up.
func (k *laneCore) abandon(p *Producer, fx *effects) {
	before := k.anyAmbiguous()
	for w := range k.writes {
		if w.decider != p || !w.isTold {
			continue
		}
		w.decider, w.due = nil, w.since // in flight, it leaves with its answer
		k.tell(w, outcome{err: k.unknown(w)}, fx)
		if !w.inFlight {
			k.remove(w, fx)
		}
	}
	fx.delta += k.anyAmbiguous() - before
}
