package kafka

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/wire"
)

// The acquire modes of ShareFetch (KIP-1206).
const (
	acquireWholeBatches = 0 // MaxRecords may be exceeded up to the end of a batch
	acquireUpToLimit    = 1
)

// startShareFetch applies the consumer's quota. A request whose quota is in debt still has its acknowledgements applied.
func (c *conn) startShareFetch(req *kmsg.ShareFetchRequest) finisher {
	if c.throttle.refused {
		req.MaxRecords = 0
	}
	maxBytes := min(c.throttle.buckets.ReplyLimit(int(req.MaxBytes)), maxFetchBytes)
	return c.withAccess(func(access *broker.Access) kmsg.Response {
		return c.serveShare(access, req, func(r *shareRequest) { r.fetch(maxBytes) })
	})
}

// fetch acquires records, and waits for some if there are none. MinBytes has no effect: records are locked from the time that they are
// read, and would be withheld from other consumers.
func (r *shareRequest) fetch(maxBytes int) {
	if r.req.MaxRecords <= 0 {
		return
	}
	wait := r.session.limitWait(min(time.Duration(r.req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	if r.awaitsIsolated(wait) {
		return
	}
	idle := r.acquireRound(maxBytes)
	if len(idle) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.c.closing, wait)
	defer cancel()
	for len(idle) > 0 && ctx.Err() == nil {
		if !r.c.requests.beginWait(cancel) {
			clock.Sleep(ctx, shortWait) // as in Fetch
			return
		}
		wake, stopWatching := watchQueues(idle)
		r.access.AwaitSignal(ctx, wake)
		if r.c.requests.endWait(); r.access.Readmit() != nil {
			cancel() // the response still reports the acknowledgements
		} else if ctx.Err() == nil {
			idle = r.acquireRound(maxBytes)
		}
		stopWatching()
	}
}

// watchQueues returns a channel that receives when one of the queues may have records. A queue wakes only one of its waiters, and stop
// passes that on to the next if records remain, so it must follow the attempt to acquire them.
func watchQueues(queues []*queue.Local) (_ <-chan struct{}, stop func()) {
	wake := make(chan struct{}, 1)
	notify := func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	waiters := make([]*queue.Waiter, len(queues))
	for i, q := range queues {
		waiters[i] = q.Wait(notify)
	}
	return wake, func() {
		for _, w := range waiters {
			w.Cancel()
		}
	}
}

// acquireRound tries the session's partitions until the response is full. It returns their queues if the request should wait for them,
// which it should not once it has records or an error to report.
func (r *shareRequest) acquireRound(maxBytes int) (idle []*queue.Local) {
	ctx, cancel := context.WithTimeout(r.c.ctx, shareWait)
	defer cancel()
	rest := queue.Acquire{
		Token: r.session.token, Count: uint32(r.req.MaxRecords), MaxBytes: max(maxBytes, 1), Budget: r.c.client.Budget(),
		Kafka: true, WholeBatches: r.req.ShareAcquireMode == acquireWholeBatches,
	}
	partitions, first := r.session.rotation()
	for i := 0; i < len(partitions) && rest.Count > 0 && rest.MaxBytes > 0 && r.c.closing.Err() == nil; i++ {
		index := (first + i) % len(partitions)
		held := r.c.records.size > 0
		q, err := r.subscribedQueue(ctx, partitions[index])
		if err == nil {
			err = r.acquire(ctx, partitions[index], index, q, &rest)
		}
		switch {
		case held && ctx.Err() != nil:
			return nil
		case err != nil:
			result := r.result(partitions[index])
			result.ErrorCode, result.ErrorMessage = describeError(shareFetchError(err))
		case !held && r.c.records.size > 0:
			defer time.AfterFunc(queue.GatherWait, cancel).Stop()
		default:
			idle = append(idle, q)
		}
	}
	if len(idle) < len(partitions) || r.c.records.size > 0 || r.session.yielding.Load() {
		return nil
	}
	return idle
}

// subscribedQueue returns the group's queue in a partition. The first fetch of a topic commits the group's subscription.
func (r *shareRequest) subscribedQueue(ctx context.Context, p sharePartition) (*queue.Local, error) {
	part, err := r.partition(p)
	if err != nil {
		return nil, err
	}
	subscription, err := r.c.g.cfg.Admin.Queues.SubscribeQueue(ctx, r.access, r.session.group, part.Topic)
	if err != nil {
		return nil, err
	}
	return part.Queue(ctx, subscription)
}

// acquire adds records of one partition to the response, and deducts them from rest.
func (r *shareRequest) acquire(ctx context.Context, p sharePartition, index int, q *queue.Local, rest *queue.Acquire) error {
	held, got := &r.c.records, new(queue.Acquired)
	if err := q.Acquire(ctx, *rest, got); err != nil || got.Count == 0 {
		got.Release()
		return err
	}
	// Only a response's first batch may exceed its size. A record on its last delivery goes alone, so that no other can make it fail.
	unfit := held.size > 0 && (got.Alone || len(got.Records) > rest.MaxBytes)
	if unfit || !r.session.recordDelivery(p, index, q, got) || got.Isolate && !r.confirmIsolated() {
		q.Return(got)
		got.Release()
		rest.Count = 0
		return nil
	}
	held.takeAcquired(got)
	r.c.client.CountDelivered(got.Count, len(got.Records))
	r.c.client.DeliveredFrom(q.Key()).Add(got.Count, len(got.Records))
	result := r.result(p)
	result.Records = got.Records
	for _, run := range got.Ranges {
		result.AcquiredRecords = append(result.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
			FirstOffset: int64(run.Offset), LastOffset: int64(run.Offset) + int64(run.Count) - 1,
			DeliveryCount: int16(min(run.Deliveries, math.MaxInt16)),
		})
	}
	rest.Count, rest.MaxBytes = rest.Count-min(rest.Count, got.Count), rest.MaxBytes-len(got.Records)
	if got.Alone || rest.Budget.Exhausted() || held.account.Used() > held.account.Size/2 {
		rest.Count = 0
	}
	return nil
}

// shareFetchError turns transient errors into one that the Java client retries in a fetch. It throws for REQUEST_TIMED_OUT.
func shareFetchError(err error) error {
	if errors.Is(err, wire.ErrTransientNotCommitted) || errors.Is(err, wire.ErrQueueNotFound) {
		return errorf(codeNotLeaderOrFollower, "%v", err)
	}
	return err
}
