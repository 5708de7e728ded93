package client

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// largeReply is the number of messages from which a reply indicates a backlog, even if more were requested.
const largeReply = 16

type receiveResult struct {
	node  *node // of its target
	count int   // requested
	jobs  []job
	at    time.Time
	err   error
}

// startReceives requests no more messages than the worker has capacity for. It divides that among the primaries without a request, or
// gives it all to the next one. Capacity is never idle at the wrong node, because any request can get any message.
func (w *worker) startReceives(ctx context.Context) {
	capacity := w.q.cfg.concurrency + w.q.cfg.prefetch
	free := capacity - w.running - len(w.waiting) - w.requested
	if w.isolated != nil || free == 0 || len(w.waiting) > w.q.cfg.prefetch/2 || w.pending >= maxWorkerMessages {
		return
	}
	if w.backlog && w.requested > 0 {
		return
	}
	p := w.q.routes.connected()
	if p == nil {
		if !w.receiving[nil] {
			w.startReceive(ctx, receiveTarget{}, free)
		}
		return
	}
	unasked := 0
	for _, n := range p.nodes {
		if !w.receiving[n] {
			unasked++
		}
	}
	if w.backlog || free < unasked {
		w.startReceive(ctx, receiveTarget{p, w.nextUnasked(p), wire.ReceiveInTurn}, free)
		return
	}
	share := (capacity + len(p.nodes) - 1) / len(p.nodes) // with more, an idle node would collect the capacity of a busy one
	for ; unasked > 0; unasked-- {
		count := min(free/unasked, share)
		w.startReceive(ctx, receiveTarget{p, w.nextUnasked(p), wire.ReceiveInParallel}, count)
		free -= count
	}
}

// nextUnasked requires that some primary has no request.
func (w *worker) nextUnasked(p *queuePrimaries) *node {
	for {
		if w.turn = (w.turn + 1) % len(p.nodes); !w.receiving[p.nodes[w.turn]] {
			return p.nodes[w.turn]
		}
	}
}

func (w *worker) startReceive(ctx context.Context, to receiveTarget, count int) {
	w.receiving[to.node] = true
	w.requested += count
	var pause time.Duration
	if w.failures > 0 {
		pause = backoff(w.failures-1, DefaultPollInterval, receiveWait)
	}
	go func() {
		r := receiveResult{node: to.node, count: count, err: sleep(ctx, pause)}
		if r.err == nil {
			var deliveries []Delivery
			deliveries, r.err = w.q.receive(ctx, to, count, receiveWait)
			r.at = time.Now()
			r.jobs = w.q.decryptJobs(deliveries)
		}
		w.received <- r
	}()
}

func (w *worker) completeReceive(ctx context.Context, r receiveResult) {
	delete(w.receiving, r.node)
	w.requested -= r.count
	w.backlog = len(r.jobs) > 1 && len(r.jobs) >= min(r.count, largeReply)
	switch {
	case r.err == nil:
		w.failures = 0
	case ctx.Err() != nil:
	case w.isFatal(r.err):
		w.err = r.err
	default:
		w.failures++
		w.report(r.err)
	}
	for i := range r.jobs {
		j := &r.jobs[i]
		if w.isolated != nil { // this request was already under way
			w.enqueueAck(j.Return())
			continue
		}
		w.recordLock(j, r.at, j.LockDuration)
		w.held[j.Receipt] = j
		if j.err != nil {
			w.holdUndecrypted(j)
			continue
		}
		if w.confirmKey(); j.Isolate {
			w.admitIsolated(j)
		} else {
			w.waiting = append(w.waiting, j)
		}
	}
	if ctx.Err() == nil {
		w.checkKey()
	}
}

func (w *worker) isFatal(err error) bool {
	switch codeOf(err) {
	case wire.ErrInvalidQueue, wire.ErrTooManyQueues, wire.ErrQueueConflict:
		return true
	}
	_, _, gaveUp := w.q.c.session.current()
	return lasting(err) || gaveUp != nil
}
