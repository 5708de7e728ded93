package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// receiveWait limits the wait of one request. A request cannot be withdrawn, so this is also how long an idle worker takes to stop.
const receiveWait = time.Second

// replyMargin is the most that Receive reserves of its context's time for the last reply.
const replyMargin = 100 * time.Millisecond

// Queue consumes a topic as a work queue: any number of workers share its messages, and acknowledge each one separately. Delivery is at
// least once. Kafka's share consumers see the queue as the share group of the same name. A Queue is safe for concurrent use.
type Queue struct {
	c   *Client
	ref wire.QueueRef
	cfg queueOptions
	// existed is set once the queue is known to exist. If it is deleted afterwards, recreating it would process the whole topic again.
	existed atomic.Bool
	routes  queueRoutes
}

// QueueOption configures [Queue.Work].
type QueueOption func(*queueOptions)

type queueOptions struct {
	concurrency, prefetch int
	drainTimeout          time.Duration
	onError               func(error)
}

// WithConcurrency sets the number of handlers that run at the same time. The default is 1.
func WithConcurrency(n int) QueueOption { return func(o *queueOptions) { o.concurrency = n } }

// WithPrefetch lets up to n messages wait for a free handler, which raises the throughput of short handlers. Other workers cannot take
// those messages, and a crash counts as a failed delivery of each. The default is 0.
func WithPrefetch(n int) QueueOption { return func(o *queueOptions) { o.prefetch = n } }

// WithDrainTimeout lets running handlers continue for up to d after the context of [Queue.Work] is done, before their own contexts are
// canceled. The default is 0.
func WithDrainTimeout(d time.Duration) QueueOption {
	return func(o *queueOptions) { o.drainTimeout = d }
}

// WithErrorHandler reports the errors after which [Queue.Work] continues: an unavailable cluster, a lost lock, a failed acknowledgement,
// a message that waits to run alone, a handler's error or panic, or a message that cannot be decrypted. The deliberate results of
// [RetryAfter] and [Reject] are left out. Without it, all failed deliveries are logged; see [WithLogger]. f runs on the goroutine of Work,
// and must not block.
func WithErrorHandler(f func(error)) QueueOption { return func(o *queueOptions) { o.onError = f } }

// Queue returns the queue with the given name on a topic. If it does not exist, its first use creates it with the default settings,
// starting at the oldest message. For other settings, call [Client.EnsureQueue] first.
// On a recreated topic it keeps its earlier settings.
func (c *Client) Queue(stream, topic, name string, opts ...QueueOption) *Queue {
	q := &Queue{c: c, ref: queueRef(stream, topic, name), cfg: queueOptions{concurrency: 1}}
	for _, apply := range opts {
		apply(&q.cfg)
	}
	return q
}

// Delivery is a message that a queue has locked for this worker. Its CurrentOffset is not set.
type Delivery struct {
	Received
	Receipt wire.Receipt
	// Deliveries is the number of this delivery, starting at 1.
	Deliveries int
	// LockDuration is the time from the delivery, or from a renewal, until the lock expires.
	LockDuration time.Duration
	// Isolate means that the message may have crashed earlier workers, so no other should run beside it. [Queue.Work] ensures that.
	Isolate bool
}

// Receive locks and returns up to limit messages as soon as there are any, or none after wait. The caller must pass each to
// [Queue.Acknowledge] before its lock expires; [Queue.Work] does that automatically.
//
// If ctx ends first, Receive returns its error. Messages that still arrive are returned to the queue, and their deliveries do not count.
func (q *Queue) Receive(ctx context.Context, limit int, wait time.Duration) ([]Delivery, error) {
	began, usable := time.Now(), wait
	if deadline, ok := ctx.Deadline(); ok { // a request that outlasts its caller takes messages from those that do not
		left := max(deadline.Sub(began), 0)
		usable = min(wait, left-min(left/4, replyMargin))
	}
	deliveries, err := q.receive(ctx, q.routes.nextTarget(), limit, usable)
	if err == nil && len(deliveries) == 0 && usable < wait {
		if err := sleep(ctx, wait-time.Since(began)); err != nil {
			return nil, readError(wire.CodeReceiveMessages, err, nil)
		}
	}
	if err == nil {
		err = q.decrypt(ctx, deliveries)
	}
	if err != nil {
		return nil, err
	}
	return deliveries, nil
}

// receive is Receive without decryption.
func (q *Queue) receive(ctx context.Context, to receiveTarget, limit int, wait time.Duration) ([]Delivery, error) {
	if limit < 1 || wait < 0 {
		return nil, fmt.Errorf("receive: the limit must be positive and the wait not negative, got %d and %v: %w",
			limit, wait, wire.ErrInvalidCommand)
	}
	end := time.Now().Add(wait)
	for early := 0; ; {
		began := time.Now()
		deliveries, err := q.receiveOnce(ctx, to, uint32(min(limit, math.MaxInt32)), end)
		if err != nil || len(deliveries) > 0 || time.Until(end) < time.Millisecond {
			return deliveries, err
		}
		if time.Since(began) < DefaultPollInterval { // the request did not wait
			if err := sleep(ctx, min(backoff(early, 10*time.Millisecond, DefaultPollInterval), time.Until(end))); err != nil {
				return nil, err
			}
			early++
		}
	}
}

// receiveOnce makes one request, which waits until end at most.
func (q *Queue) receiveOnce(ctx context.Context, to receiveTarget, count uint32, end time.Time) (deliveries []Delivery, err error) {
	ctx, cancel := q.c.bound(ctx)
	defer cancel()
	began, size := time.Now(), 0
	reply := q.receiveOnPrimary(ctx, to, count, end)
	if reply == nil {
		reply, err = q.receiveOnSession(ctx, count, end)
	}
	if err == nil {
		deliveries, size = deliveriesOf(reply)
	}
	q.c.h.onPoll(len(deliveries), size, time.Since(began), err)
	return deliveries, err
}

// receiveOnSession also asks for the primaries, and creates the queue if this is its first use.
func (q *Queue) receiveOnSession(ctx context.Context, count uint32, end time.Time) (*wire.Deliveries, error) {
	if ctx.Err() != nil { // nobody would read the reply
		return nil, readError(wire.CodeReceiveMessages, context.Cause(ctx), nil)
	}
	req, wait, existed := &wire.ReceiveMessages{QueueRef: q.ref, Count: count}, time.Until(end), q.existed.Load()
	if !existed { // a deletion during the wait would be mistaken for a queue that has yet to be created
		wait = 0
	}
	if q.wantsPrimaries() {
		req.Routing = wire.ReceiveDiscover
	}
	if p := q.routes.primaries.Load(); p != nil {
		req.PrimariesID = p.id
	}
	defer q.c.receives.Add(-1)
	request := q.receiveCall(req, wait, q.c.receives.Add(1))
	reply, err := q.exchange(ctx, request)
	if errors.Is(err, wire.ErrQueueNotFound) && !existed {
		// With Update the request can be repeated, and resumes the queue of a recreated topic.
		if err = q.c.changeQueue(ctx, q.ref.Name, &wire.PutQueue{QueueRef: q.ref, Create: true, Update: true}); err == nil {
			reply, err = q.exchange(ctx, request)
		}
	}
	if err == nil {
		q.existed.Store(true)
		q.learnPrimaries(reply.Primaries)
	}
	return reply, err
}

// receiveCall encodes a request, which is one of underWay on its link. Those that wait must leave capacity for acknowledgements, and the
// HTTP transport carries only one request at a time.
func (q *Queue) receiveCall(req *wire.ReceiveMessages, wait time.Duration, underWay int32) call {
	if c := q.c; wait > 0 && int(underWay) <= c.o.MaxPending/8 && c.o.Transport != HTTP {
		req.WaitMillis = uint32(min(wait, receiveWait, c.awaitWait()).Milliseconds())
	}
	request := readOf(req)
	request.awaits = req.WaitMillis > 0
	request.abandoned = func(s *syncCall) { q.c.run(func() { q.returnLate(s) }) }
	return request
}

// exchange sends a request whose reply is wire.Deliveries over the session, and repeats it after a transient refusal until ctx ends.
func (q *Queue) exchange(ctx context.Context, request call) (*wire.Deliveries, error) {
	if err := checkQueueName(q.ref.Name); err != nil {
		return nil, err
	}
	for attempt := 0; ; attempt++ {
		got, err := q.c.readCall(ctx, request, needSession)
		if err != nil {
			return nil, err
		}
		reply := new(wire.Deliveries)
		if err := reply.Decode(got.payload); err != nil {
			return nil, fmt.Errorf("%v: reply: %w: %w", request.code, wire.ErrInvalidFormat, err)
		}
		if !isTransient(reply.Refusal.Code) {
			return reply, reply.Refusal.Err()
		}
		if err := q.pauseAfterRefusal(ctx, attempt); err != nil {
			return nil, readError(request.code, err, &reply.Refusal)
		}
	}
}

func isTransient(code wire.ErrorCode) bool {
	reaction := classify(code)
	return reaction == reactRetry || reaction == reactUnknown
}

// pauseAfterRefusal waits before a retry. Meanwhile the session moves if its node is cut off from the cluster.
func (q *Queue) pauseAfterRefusal(ctx context.Context, attempt int) error {
	q.c.session.suspect(q.c.session.now.Load())
	return sleep(ctx, retryPause(attempt))
}

// deliveriesOf returns the messages of a reply, and the size of their records.
func deliveriesOf(reply *wire.Deliveries) (deliveries []Delivery, size int) {
	count := 0
	for _, p := range reply.Partitions {
		size += len(p.Records)
		for _, r := range p.Ranges {
			count += int(r.Count)
		}
	}
	deliveries = make([]Delivery, 0, min(uint(count), uint(size/wire.MessageHeaderSize)))
	lock := time.Duration(reply.LockMillis) * time.Millisecond
	for _, p := range reply.Partitions {
		for m, n := range p.Messages() {
			deliveries = append(deliveries, Delivery{Received{MessageView: m, Partition: p.ID}, p.Receipt(m.Offset), int(n), lock, p.Isolate})
		}
	}
	return deliveries, size
}

// decrypt decrypts messages in place. If one fails, it unlocks them all, and only that one's delivery counts as failed.
func (q *Queue) decrypt(ctx context.Context, deliveries []Delivery) error {
	if q.c.sealer == nil {
		return nil
	}
	for i := range deliveries {
		if err := q.c.sealer.openMessage(&deliveries[i].MessageView, deliveries[i].Partition); err != nil {
			acks := returnAll(deliveries)
			acks[i] = deliveries[i].Release(0, err)
			return errors.Join(err, q.Acknowledge(ctx, acks...))
		}
	}
	return nil
}
