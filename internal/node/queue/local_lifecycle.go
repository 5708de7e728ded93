package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// ErrQueueStart wraps the error of the search for a queue's start time, which may need the object store.
var ErrQueueStart = errors.New("cannot find the first message at the queue's start time")

// FindQueue returns the partition's topic and the queue of one of its subscriptions, or nil for both.
func (k Key) FindQueue(cat *metadata.Catalog, subscription uint64) (*metadata.Topic, *metadata.Queue) {
	if t, _, exists := k.find(cat); exists {
		if sub, ok := t.SubscriptionByID(subscription); ok {
			return t, cat.Queue(sub.Queue)
		}
	}
	return nil, nil
}

// missingQueue returns the status when FindQueue finds nothing. Workers stop at wire.ErrQueueNotFound, so neither a stale catalog nor the
// deletion of one partition may cause it.
func (k Key) missingQueue(cat *metadata.Catalog, subscription uint64) wire.ErrorCode {
	if _, _, exists := k.find(cat); !exists || cat.Index() < subscription {
		return wire.ErrTransientNotAccepted
	}
	return wire.ErrQueueNotFound
}

func dispatcherConfig(cat *metadata.Catalog, s *metadata.QueueSettings) share.Config {
	return share.Config{
		LockDuration: microseconds(s.LockDuration), Backoff: microseconds(s.Backoff), MaxBackoff: microseconds(s.MaxBackoff),
		MaxLocks: uint64(s.MaxLocks), MaxDeliveries: s.MaxDeliveries, DeadLetters: s.DeadLetterTopic != "", Ordered: s.OrderByKey,
		VolatileLocks: !cat.Supports(metadata.LoggedLocks), NoIsolation: !cat.Supports(metadata.IsolatedDeliveries),
	}
}

// Queue returns the queue of a subscription, and logs its start on first use. It fails with status 58 unless this node is the confirmed
// primary, and with wire.ErrQueueNotFound if the subscription has been deleted. The partition need not be running.
func (p *Partition) Queue(ctx context.Context, id uint64) (*Queue, error) {
	cat := p.store.Catalog()
	t, queue := p.FindQueue(cat, id)
	switch {
	case queue == nil:
		return nil, p.missingQueue(cat, id)
	case !p.AwaitStart(ctx, pollStartWait) || !p.Leadership().Ready || !p.VerifyLeader(ctx) || !p.awaitPurge(ctx, t):
		return nil, wire.ErrTransientNotAccepted
	}
	if q := p.queues.find(id); q != nil {
		if _, valid := p.machine.ShareBounds(q.lease); valid {
			return q, nil
		}
		q.recheck()
	}
	return p.openQueue(ctx, id)
}

// confirmQueue is FindQueue on a catalog that has every change that was acknowledged before the call.
func (p *Partition) confirmQueue(ctx context.Context, id uint64) (*metadata.Topic, *metadata.Queue, error) {
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	if !p.store.confirmCatalog(ctx) {
		return nil, nil, wire.ErrTransientNotAccepted
	}
	cat := p.store.Catalog()
	if t, queue := p.FindQueue(cat, id); queue != nil {
		return t, queue, nil
	}
	return nil, nil, p.missingQueue(cat, id)
}

func (p *Partition) openQueue(ctx context.Context, id uint64) (*Queue, error) {
	t, queue, err := p.confirmQueue(ctx, id) // the previous primary may have had newer settings
	if err != nil {
		return nil, err
	}
	if !p.awaitPurge(ctx, t) {
		return nil, wire.ErrTransientNotAccepted
	}
	if !slices.Contains(p.machine.Shares(), id) {
		sub, _ := t.SubscriptionByID(id)
		start := wire.QueuePosition{To: wire.QueueToEarliest}
		if start.Value = sub.StartTime(t, t.Partitions[p.ID]); start.Value != 0 {
			start.To = wire.QueueToTime
		}
		if err := p.startQueue(ctx, partition.StartShare, id, start, queue.StartsByRecordTime()); err != nil {
			return nil, err
		}
	}
	lease, progress, ok := p.machine.OpenShare(id)
	if !ok {
		return nil, wire.ErrTransientNotAccepted
	}
	clk := p.store.cfg.Clock
	q := &Queue{
		Part: p, name: queue.Name, lease: lease, incarnation: nonzeroHash(t.CreatedAt, p.Created, uint64(p.ID), id, lease.Epoch),
		owner: queue.Owner, reading: make(chan struct{}, 1),
		dispatcher: share.NewDispatcher(progress, dispatcherConfig(p.store.Catalog(), &queue.Settings), microseconds(clk.Mono()), clk.Now()),
	}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	q = p.store.queues.add(q)
	q.recheck() // changes before add were not reported
	return q, nil
}

// Reset restarts the queue at a position, which is limited to the log. That closes q, and voids all locks, delays and receipts.
func (q *Queue) Reset(ctx context.Context, at wire.QueuePosition) error {
	defer q.Part.CheckRetention() // reopens the queue, and deletes what it no longer holds
	_, queue := q.Part.FindQueue(q.Part.store.Catalog(), q.lease.Queue)
	return q.Part.startQueue(ctx, partition.ResetShare, q.lease.Queue, at, queue != nil && queue.SeeksByRecordTime())
}

func (p *Partition) startQueue(ctx context.Context, op partition.ShareOp, id uint64, at wire.QueuePosition, byRecordTime bool) error {
	ctx, cancel := context.WithTimeout(ctx, CommitWait)
	defer cancel()
	w := partition.ShareWrite{Op: op, ShareLease: partition.ShareLease{Queue: id}, Generation: p.machine.Generation()}
	switch at.To {
	case wire.QueueToEarliest:
	case wire.QueueToOffset:
		w.Offset = at.Value
	case wire.QueueToLatest:
		w.Offset = p.machine.Ends().Stable
	case wire.QueueToTime:
		seek := p.seekAppendTime
		if byRecordTime {
			seek = p.seekRecordTime
		}
		var err error
		if w.Offset, err = seek(ctx, at.Value); err != nil {
			return fmt.Errorf("%w: %w", ErrQueueStart, err)
		}
	default:
		return &wire.Refusal{Code: wire.ErrInvalidQueue, Reason: fmt.Sprintf("unknown position %.40q", at.To)}
	}
	err := p.commitShare(ctx, w)
	if err != nil && op == partition.StartShare {
		return wire.ErrTransientNotAccepted // a start can be repeated
	}
	return err
}

// checkQueues has a primary open its queues, whose timers and dead letters must not wait for a worker, and drop the deleted ones.
func (p *Partition) checkQueues() {
	closed, deleted := p.unreconciledQueues()
	if len(closed)+len(deleted) == 0 || !p.Leadership().Ready || p.queues.reconciling.Swap(true) {
		return
	}
	s := p.store
	s.queues.spawn(func() {
		if p.reconcileQueues(closed, deleted) == nil || clock.Sleep(s.ctx, cutRetry) {
			p.queues.reconciling.Store(false)
			p.CheckRetention()
		}
	})
}

// unreconciledQueues returns the subscriptions that are not open, and the started ones that have been deleted.
func (p *Partition) unreconciledQueues() (closed, deleted []uint64) {
	cat := p.store.Catalog()
	t, _, exists := p.find(cat)
	if !exists {
		return nil, nil
	}
	for _, sub := range t.Subscriptions() {
		if p.queues.find(sub.ID) == nil {
			closed = append(closed, sub.ID)
		}
	}
	for _, id := range p.machine.Shares() {
		// The previous primary may have started a queue of which this node has not heard yet.
		if _, subscribed := t.SubscriptionByID(id); !subscribed && id <= cat.Index() {
			deleted = append(deleted, id)
		}
	}
	return closed, deleted
}

func (p *Partition) reconcileQueues(closed, deleted []uint64) (failures error) {
	ctx, cancel := context.WithTimeout(p.store.ctx, CommitWait)
	defer cancel()
	for _, id := range deleted {
		drop := partition.ShareWrite{Op: partition.DropShare, ShareLease: partition.ShareLease{Queue: id}}
		failures = errors.Join(failures, p.commitShare(ctx, drop))
	}
	for _, id := range closed {
		_, err := p.Queue(ctx, id)
		failures = errors.Join(failures, err)
	}
	return failures
}

// queueHolds reports whether a queue keeps messages that a trim would delete.
func (p *Partition) queueHolds(trim *partition.Cut) bool {
	want := partition.Retention{
		Generation: trim.Generation, Below: trim.Value, Expiry: math.MaxUint64, Abandoned: microseconds(p.store.cfg.Retention.KeepUnread),
	}
	isQueue := func(h partition.Holder) bool { return h.Kind == wire.ConsumerQueue }
	return len(shareHost{p}.RetainingQueues()) > 0 && slices.ContainsFunc(p.machine.Holders(want), isQueue)
}

// shareHost implements partition.ShareHost.
type shareHost struct{ p *Partition }

func (h shareHost) RetainingQueues() (ids []uint64) {
	cat := h.p.store.Catalog()
	if t, _, exists := h.p.find(cat); exists {
		for _, sub := range t.Subscriptions() {
			if cat.Queue(sub.Queue).Settings.HoldRetention {
				ids = append(ids, sub.ID)
			}
		}
	}
	return ids
}

func (h shareHost) SetProgressBytes(n int) {
	h.p.store.chargeGroups(int64(n) - h.p.queues.progressBytes.Swap(int64(n)))
}
