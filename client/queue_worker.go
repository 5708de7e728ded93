package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// flushTimeout is how long a stopping worker waits for its requests after the last handler has returned.
const flushTimeout = 5 * time.Second

// lockChecks is how often per lock duration a worker checks its locks.
const lockChecks = 10

var errLockExpired = &wire.Refusal{Code: wire.ErrLockLost, Reason: "the lock could not be renewed in time"}

// job is a message that waits for a handler or has one.
type job struct {
	*Delivery
	locked   time.Time // when the lock was acquired or last renewed
	lock     time.Duration
	renewing bool
	lost     bool
	reserved bool                    // it is isolated, and waits for other jobs to end
	ctx      context.Context         // of its handler
	cancel   context.CancelCauseFunc // nil until its handler starts
	outcome  wire.Acknowledgement    // set by the handler's goroutine
	err      error                   // of its decryption, or its handler's panic
	result   error                   // of its handler

	drainFailures int // those of the worker when its handler started
}

// ackBatch collects the acknowledgements of one request for one partition.
type ackBatch struct {
	partition uint32
	acks      []wire.Acknowledgement
	renewed   []*job
	sent      time.Time
	ackResult
}

// worker is the state of one call of Work. Only run's goroutine uses it. Handlers and requests run on other goroutines. Each
// reports once on a channel, and run returns after the last report.
//
// Each partition has at most one batch in flight. So a renewal never overtakes an outcome, batches grow with the load, and a partition
// without a primary delays no other.
type worker struct {
	q      *Queue
	handle func(context.Context, Delivery) error

	pool         sync.WaitGroup
	poolSize     int
	started      chan *job
	received     chan receiveResult
	handled      chan *job
	acknowledged chan *ackBatch
	lockCheck    *time.Ticker
	shortestLock time.Duration

	held      map[wire.Receipt]*job // whose locks are to be renewed
	waiting   []*job
	running   int
	receiving map[*node]bool // the targets of the receives in flight; nil is the session
	requested int            // the sum of their counts
	turn      int            // index of the primary that was asked last
	failures  int            // consecutive failed receives
	// backlog means that the last reply was a full or large batch. Then one large request at a time costs less than several small ones.
	backlog bool
	// isolated is the last job that was received, if that must run alone and is unfinished. The worker receives nothing meanwhile.
	isolated *job
	drain    isolationDrain

	undecrypted []*job // since the last message that was decrypted
	keyWorks    bool   // a message has been decrypted

	unsent   map[uint32]*ackBatch
	inFlight map[uint32]bool
	pending  int // acknowledgements in unsent and in flight

	err error // the result of Work
}

func newWorker(q *Queue, handle func(context.Context, Delivery) error) *worker {
	return &worker{
		q: q, handle: handle, received: make(chan receiveResult, 1),
		started: make(chan *job, q.cfg.concurrency), handled: make(chan *job, q.cfg.concurrency),
		acknowledged: make(chan *ackBatch), lockCheck: time.NewTicker(time.Hour), shortestLock: lockChecks * time.Hour,
		held: map[wire.Receipt]*job{}, unsent: map[uint32]*ackBatch{}, inFlight: map[uint32]bool{}, receiving: map[*node]bool{},
	}
}

func (w *worker) run(ctx context.Context) error {
	defer w.lockCheck.Stop()
	defer w.pool.Wait()
	defer close(w.started)
	// Requests outlive ctx: outcomes must be sent, and a receive that is under way may lock messages that must be returned.
	requests, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	handlers, interrupt := ctx, stop
	if w.q.cfg.drainTimeout > 0 {
		handlers, interrupt = context.WithCancelCause(context.WithoutCancel(ctx))
	}
	defer interrupt(nil)
	defer context.AfterFunc(w.q.c.ctx, func() {
		stop(ErrClosed)
		interrupt(ErrClosed)
	})()

	for ctx.Err() == nil && w.err == nil {
		w.startHandlers(ctx, handlers)
		w.sendBatches(requests)
		w.startReceives(requests)
		w.awaitEvent(ctx, ctx.Done())
	}
	if stop(w.err); errors.Is(context.Cause(ctx), ErrClosed) {
		w.err = ErrClosed
	}
	defer time.AfterFunc(w.q.cfg.drainTimeout, func() { interrupt(context.Cause(ctx)) }).Stop()

	drainWhile := func(busy func() bool) {
		for w.returnWaiting(); busy(); w.returnWaiting() {
			w.sendBatches(requests)
			w.awaitEvent(ctx, nil)
		}
	}
	drainWhile(func() bool { return w.running > 0 })
	defer time.AfterFunc(flushTimeout, func() { abort(errTimeout) }).Stop()
	drainWhile(func() bool { return w.requested+w.pending > 0 })
	return w.err
}

func (w *worker) awaitEvent(ctx context.Context, interrupt <-chan struct{}) {
	select {
	case r := <-w.received:
		w.completeReceive(ctx, r)
	case j := <-w.handled:
		w.completeJob(j)
		for range len(w.handled) {
			w.completeJob(<-w.handled)
		}
	case b := <-w.acknowledged:
		w.completeBatch(ctx, b)
	case <-w.lockCheck.C:
		w.checkLocks(time.Now())
	case <-w.drain.timeout:
		w.expireDrain()
	case <-interrupt:
	}
}

func (w *worker) report(err error) {
	if w.q.cfg.onError != nil {
		w.q.cfg.onError(err)
	}
}

// reportOrLog is report for errors that must not go unnoticed.
func (w *worker) reportOrLog(level slog.Level, err error) {
	if w.report(err); w.q.cfg.onError == nil {
		w.q.c.h.logger().Log(w.q.c.ctx, level, "cannot process a message", "queue", w.q.ref.Name, "error", err)
	}
}

// startHandlers derives the handlers' contexts from parent, which outlives ctx by the drain timeout.
func (w *worker) startHandlers(ctx, parent context.Context) {
	for now := time.Now(); len(w.waiting) > 0 && w.running < w.q.cfg.concurrency; {
		j := w.waiting[0]
		if j.Isolate && !j.lost && !w.prepareIsolated(j) {
			return
		}
		w.waiting[0], w.waiting = nil, w.waiting[1:]
		if w.expireLock(j, now); j.lost {
			w.finishJob(j, j.Return())
			continue
		}
		j.ctx, j.cancel = context.WithCancelCause(parent)
		j.drainFailures = w.drain.failures
		if w.running++; w.running > w.poolSize {
			w.poolSize++
			w.pool.Go(func() { w.runHandlers(ctx) })
		}
		w.started <- j
	}
}

// runHandlers is a goroutine of the pool. Reusing it saves growing a new stack for each message.
func (w *worker) runHandlers(ctx context.Context) {
	var current *job
	defer func() {
		if current == nil {
			return
		}
		// The handler has panicked, or ended this goroutine as t.Fatal does.
		var cause error
		if value := recover(); value != nil {
			cause = fmt.Errorf("panic: %v", value)
			current.err = fmt.Errorf("handle offset %d of partition %d: %w\n%s", current.Offset, current.Partition, cause, debug.Stack())
		}
		w.pool.Go(func() { w.runHandlers(ctx) })
		current.outcome = current.Release(0, cause)
		w.handled <- current
	}()
	for current = range w.started {
		d := *current.Delivery
		d.ctx = current.ctx
		current.result = w.q.c.h.aroundDelivery(w.q.ref.Stream, w.q.ref.Topic, &d.Received, func() error { return w.handle(d.ctx, d) })
		current.outcome = ackForResult(ctx, current.Delivery, current.result)
		w.handled <- current
	}
	current = nil
}

func (w *worker) completeJob(j *job) {
	w.running--
	w.drain.recordCompleted(j)
	if j.cancel(nil); j.err != nil {
		w.reportOrLog(slog.LevelError, j.err)
	} else if j.result != nil && j.outcome.Kind != wire.AckReturn && !j.lost { // a lost lock has been reported
		w.reportResult(j)
	}
	w.finishJob(j, j.outcome)
}

// reportResult reports the error of a handler.
func (w *worker) reportResult(j *job) {
	if _, deliberate := errors.AsType[*handlerVerdict](j.result); !deliberate || w.q.cfg.onError == nil {
		err := fmt.Errorf("delivery %d of offset %d of partition %d failed: %w", j.Deliveries, j.Offset, j.Partition, j.result)
		w.reportOrLog(slog.LevelWarn, err)
	}
}

func (w *worker) returnWaiting() {
	for _, j := range append(w.waiting, w.undecrypted...) {
		w.finishJob(j, j.Return())
	}
	w.waiting, w.undecrypted = nil, nil
}

func (w *worker) finishJob(j *job, outcome wire.Acknowledgement) {
	if w.isolated == j {
		w.isolated = nil
	}
	if !j.lost {
		delete(w.held, j.Receipt)
	}
	if !j.lost || outcome.Kind == wire.AckAccept {
		w.enqueueAck(outcome)
	}
}

func (w *worker) enqueueAck(ack wire.Acknowledgement) *ackBatch {
	b := w.unsent[ack.Receipt.Partition]
	if b == nil {
		b = &ackBatch{partition: ack.Receipt.Partition}
		w.unsent[b.partition] = b
	}
	b.acks = append(b.acks, ack)
	w.pending++
	return b
}

func (w *worker) sendBatches(ctx context.Context) {
	for partition, b := range w.unsent {
		if w.inFlight[partition] {
			continue
		}
		delete(w.unsent, partition)
		w.inFlight[partition], b.sent = true, time.Now()
		go func() {
			b.ackResult = w.q.acknowledge(ctx, b.acks)
			w.acknowledged <- b
		}()
	}
}

func (w *worker) completeBatch(ctx context.Context, b *ackBatch) {
	delete(w.inFlight, b.partition)
	w.pending -= len(b.acks)
	for _, f := range b.failed {
		refused := errors.Is(f, wire.ErrLockLost) || lasting(f)
		renewal := f.Ack.Kind == wire.AckRenew || f.Ack.Kind == wire.AckReturn && f.Ack.DelayMillis == wire.MaxAckDelayMillis
		switch j := w.held[f.Ack.Receipt]; {
		case !renewal:
			if w.report(f); ctx.Err() != nil && w.err == nil && !errors.Is(f, wire.ErrLockLost) {
				w.err = f
			}
		case j != nil && refused:
			w.loseLock(j, &wire.Refusal{Code: wire.ErrLockLost, Reason: f.Err.Error()})
		case j != nil:
			j.renewing = false // the next check tries again
		}
	}
	for _, j := range b.renewed {
		if j.renewing {
			w.recordLock(j, b.sent, cmp.Or(b.lock, j.lock))
		}
	}
}

func (w *worker) recordLock(j *job, since time.Time, lock time.Duration) {
	j.locked, j.lock, j.renewing = since, lock, false
	if lock < w.shortestLock {
		w.shortestLock = lock
		w.lockCheck.Reset(max(lock/lockChecks, time.Millisecond))
	}
}

// checkLocks renews the locks that have used a third of their duration.
func (w *worker) checkLocks(now time.Time) {
	for _, j := range w.held {
		if w.expireLock(j, now); !j.lost && !j.renewing && now.Sub(j.locked) >= j.lock/3 {
			w.renewLock(j)
		}
	}
}

func (w *worker) renewLock(j *job) {
	b := w.enqueueAck(j.renewal())
	j.renewing, b.renewed = true, append(b.renewed, j)
}

// expireLock gives a lock up if it would expire before the next check, so that its handler is canceled before another worker starts.
func (w *worker) expireLock(j *job, now time.Time) {
	if !j.lost && now.Sub(j.locked) >= j.lock-j.lock/lockChecks {
		w.loseLock(j, errLockExpired)
	}
}

func (w *worker) loseLock(j *job, cause error) {
	err := fmt.Errorf("lost the lock on offset %d of partition %d: %w", j.Offset, j.Partition, cause)
	delete(w.held, j.Receipt)
	if j.lost = true; j.cancel != nil {
		j.cancel(err)
	}
	w.report(err)
}
