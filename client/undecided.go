package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

var (
	errNotRemembered = errors.New("nothing to resolve: ContinueOnUnknown does not track writes of unknown outcome")
	errAbandoned     = errors.New("it was abandoned to unblock the partition")
)

// Resolve reports what has become of the producer's writes of unknown outcome. Until then, none of them is certain to be stored.
// Even without a call, the client retries a write that may have been applied for 8 minutes after it was sent, and its partition resumes
// once the outcome is known. One that no node has accepted fails at the delivery timeout.
//
// Resolve waits for those writes and the producer's other pending ones, until ctx is done or, if ctx has no deadline, for the delivery
// timeout. It returns nil if all of them were applied, now or earlier, and so were all other messages that were reported with
// ErrOutcomeUnknown since the last Resolve or Abandon. Apart from those, it does not wait for writes that another producer's write blocks.
// If a write cannot be retried any more, the error matches both ErrOutcomeUnknown and [ErrBlocked] until [Producer.Abandon] is called.
//
// A retry is stored once, with one exception: a partition with more than about 6,000 recent writers may forget a client whose session has
// ended after only a minute, or after 4,096 newer writers have left, and then stores its retry again.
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
	p.pushOpen()
	due, _ := ctx.Deadline()
	parts := p.all()
	var list []*waiter
	for _, pp := range parts {
		list = append(list, pp.lane.resolve(p, due)...)
	}
	pending, unwritten := p.doubts.take() // only now: a write that has left its lane is recorded here
	errs := []error{unwritten}
	if p.isClosed() {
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
// producers; [Producer.Unblock] does.
func (p *Producer) Abandon() {
	for _, pp := range p.all() {
		pp.lane.abandon(p)
	}
	_, _ = p.doubts.take() // they are given up too
}

// Unblock gives up the writes of unknown outcome in each partition of the topic that fails with [ErrBlocked]. They may be from any of the
// client's producers, including one that the program no longer has. Their producer's Resolve reports it.
func (p *Producer) Unblock() {
	var used []*lane
	for _, pp := range p.all() {
		used = append(used, pp.lane)
	}
	p.c.mu.Lock()
	lanes := slices.Collect(maps.Values(p.c.lanes))
	p.c.mu.Unlock()
	for _, ln := range lanes {
		ln.unblock(func(stuck *write) bool {
			return stuck.topic == spelling{p.stream, p.topic} || slices.Contains(used, ln)
		})
	}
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
	if ln.core.abandon(p, &fx); !ln.core.resting() {
		ln.start() // another producer's write can be retried now
	}
	ln.mu.Unlock()
	ln.apply(&fx)
	ln.notify()
}

// unblock gives up all writes of unknown outcome if the lane has a stuck one that matches. The others would get stuck one after another.
func (ln *lane) unblock(matches func(stuck *write) bool) {
	var fx effects
	ln.mu.Lock()
	k := &ln.core
	if !slices.ContainsFunc(k.list, func(w *write) bool { return w.stuck != nil && w.decider != nil && matches(w) }) {
		ln.mu.Unlock()
		return
	}
	for _, w := range slices.Clone(k.list) {
		if owner := w.decider; owner != nil && w.isTold {
			owner.doubts.fail(&OutcomeUnknownError{Operation: w.name, Cause: errAbandoned})
			k.abandon(owner, &fx)
		}
	}
	if !k.resting() {
		ln.start()
	}
	ln.mu.Unlock()
	ln.apply(&fx)
	ln.notify()
}

// undecided reports whether its producer was told that the outcome is unknown, and neither the lane nor Resolve is retrying it now.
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
		w.again, w.retrying = &waiter{done: make(chan struct{})}, false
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
