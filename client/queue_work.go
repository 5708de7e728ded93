package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// maxWorkerMessages limits a worker's concurrency and prefetch, and its outcomes that wait to be sent. At that limit it stops receiving.
const maxWorkerMessages = 1 << 16

// Work calls handle for the queue's messages until ctx is done or a fatal error occurs, such as a deleted queue or a missing permission.
// It rides out failovers and lost connections. The handler's result decides what happens to the message:
//
//   - nil accepts it.
//   - An error or a panic releases it. It is delivered again after the queue's backoff, or rejected at the delivery limit.
//   - [RetryAfter] releases it with another delay, and [Reject] rejects it at once.
//   - [Snooze] postpones it without counting the delivery.
//
// Each failed delivery is logged, unless [WithErrorHandler] is set.
//
// Work renews a message's lock for as long as its handler runs, so a handler that can hang needs its own timeout. If the lock is lost,
// another worker may get the message, and the handler's context is canceled with a cause that matches [wire.ErrLockLost].
//
// A message that may have crashed earlier workers runs alone: Work stops receiving, and first completes its other messages. If they take
// more than 5 s, it leaves the message to an idle worker and resumes, and waits longer once those messages have been completed.
//
// When ctx is done, Work stops receiving, and cancels the handlers' contexts after the time of [WithDrainTimeout]. It waits for the
// handlers, sends their outcomes, and returns nil unless that fails. A handler that stops early must return an error. A plain error after
// ctx is done does not count as a failed delivery.
func (q *Queue) Work(ctx context.Context, handle func(context.Context, Delivery) error) error {
	if o := q.cfg; o.concurrency < 1 || o.prefetch < 0 || max(o.concurrency, o.prefetch) > maxWorkerMessages {
		return fmt.Errorf("work: concurrency must be 1 to %d and prefetch 0 to %[1]d, got %d and %d: %w",
			maxWorkerMessages, o.concurrency, o.prefetch, wire.ErrInvalidCommand)
	}
	if q.cfg.drainTimeout < 0 {
		return fmt.Errorf("work: the drain timeout must not be negative, got %v: %w", q.cfg.drainTimeout, wire.ErrInvalidCommand)
	}
	return newWorker(q, handle).run(ctx)
}

// RetryAfter returns the error with which a handler has its message delivered again after a delay of up to a day; 0 selects the
// queue's backoff. The delivery counts towards the queue's limit. cause may be nil.
func RetryAfter(delay time.Duration, cause error) error {
	return &handlerVerdict{delay: delay, cause: cmp.Or(cause, errRetryRequested)}
}

// Reject returns the error with which a handler gives its message up: it goes to the dead-letter topic, if the queue has one, and is not
// delivered again. cause may be nil.
func Reject(cause error) error {
	return &handlerVerdict{reject: true, cause: cmp.Or(cause, errors.New("rejected"))}
}

// Snooze returns the error with which a handler postpones its message, for example at a rate limit. Unlike with [RetryAfter], the delivery
// does not count, so it can be repeated without limit. The message stays locked for the delay, but at most for the queue's lock duration.
// That lock does not count towards the queue's limit on locks.
func Snooze(delay time.Duration) error {
	return &handlerVerdict{snooze: true, delay: max(delay, time.Millisecond), cause: errors.New("snoozed")}
}

type handlerVerdict struct {
	snooze bool
	reject bool
	delay  time.Duration
	cause  error
}

func (v *handlerVerdict) Error() string { return v.cause.Error() }
func (v *handlerVerdict) Unwrap() error { return v.cause }

// ackForResult returns the acknowledgement for the result of a handler. ctx is done once the worker is stopping.
func ackForResult(ctx context.Context, d *Delivery, err error) wire.Acknowledgement {
	if err == nil {
		return d.Accept()
	}
	switch v, explicit := errors.AsType[*handlerVerdict](err); {
	case explicit && v.reject:
		return d.Reject(err)
	case explicit && v.snooze:
		return d.returnAfter(min(v.delay, d.LockDuration))
	case explicit:
		return d.Release(v.delay, err)
	case over(ctx):
		return d.Return()
	}
	return d.Release(0, err)
}
