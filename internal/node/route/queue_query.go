package route

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The arguments of the queries on a queue begin with the subscription's id u64.

// resetWait limits a reset of all partitions, which each node commits one after another.
const resetWait = 20 * time.Second

// Subscribed is a queue on a topic.
type Subscribed struct {
	Topic *metadata.Topic
	metadata.Subscription
}

func (s Subscribed) queryItems(more ...byte) []*queryItem {
	items, args := itemsOf(store.KeysOf(s.Topic), false), append(le.AppendUint64(nil, s.ID), more...)
	for _, it := range items {
		it.args = args
	}
	return items
}

// QueueProgress returns the partitions of each queue, as their primaries report them.
func (r *Router) QueueProgress(ctx context.Context, queues ...Subscribed) [][]wire.QueuePartition {
	var items []*queryItem
	withSkipped := r.cfg.Store.Catalog().Supports(metadata.SkippedCounts)
	for _, s := range queues {
		items = append(items, s.queryItems(appendFixed(nil, withSkipped)...)...) // older nodes ignore the argument
	}
	r.queryStatus(ctx, queryQueueProgress, items)
	all := make([][]wire.QueuePartition, len(queues))
	for i, s := range queues {
		for range s.Topic.Partitions {
			all[i], items = append(all[i], decodeQueueProgress(items[0], withSkipped)), items[1:]
		}
	}
	return all
}

// progressNumbers lists the numbers of a partition's progress in the order of their encoding.
func progressNumbers(p *wire.QueuePartition, withSkipped bool) []*uint64 {
	numbers := []*uint64{&p.Start, &p.End, &p.Backlog, &p.Locked, &p.Delayed, &p.Dead, &p.OldestAgeMillis, &p.Redelivered, &p.DeadLettered}
	if withSkipped {
		return append(numbers, &p.Skipped, &p.Trimmed)
	}
	return numbers
}

func decodeQueueProgress(it *queryItem, withSkipped bool) wire.QueuePartition {
	p, d := wire.QueuePartition{ID: it.key.ID}, decoder{rest: it.result}
	d.fixed(&p.Unavailable)
	for _, n := range progressNumbers(&p, withSkipped) {
		d.fixed(n)
	}
	if p.Problem = string(d.rest); it.status != 0 || d.err != nil {
		return wire.QueuePartition{ID: it.key.ID, Unavailable: true}
	}
	return p
}

func runQueueProgress(ctx context.Context, j *queryJob) ([]byte, error) {
	q, args, err := j.openQueue(ctx)
	withSkipped := len(args) > 0 && args[0] == 1
	if errors.Is(err, store.ErrQueueStart) {
		return encodeQueueProgress(wire.QueuePartition{Unavailable: true, Problem: err.Error()}, withSkipped), nil
	} else if err != nil {
		return nil, err
	}
	p := q.Status(ctx)
	if p.Unavailable {
		return nil, wire.ErrTransientNotAccepted
	}
	return encodeQueueProgress(p.QueuePartition, withSkipped), nil
}

func encodeQueueProgress(p wire.QueuePartition, withSkipped bool) []byte {
	b := appendFixed(nil, p.Unavailable)
	for _, n := range progressNumbers(&p, withSkipped) {
		b = le.AppendUint64(b, *n)
	}
	return append(b, p.Problem...)
}

// ResetQueue restarts a queue in one partition or in all. After status 57, some of them may have been reset.
func (r *Router) ResetQueue(ctx context.Context, s Subscribed, at wire.QueuePosition) error {
	ctx, cancel := context.WithTimeout(ctx, resetWait)
	defer cancel()
	items := s.queryItems(append(le.AppendUint64(nil, at.Value), at.To...)...)
	if id := at.Partition.ID; at.Partition.Given {
		if _, ok := s.Topic.Partition(id); !ok {
			return wire.ErrPartitionNotFound
		}
		items = items[id : id+1]
	}
	for _, it := range items {
		if r.Partition(it.key).QuorumLost() {
			reason := fmt.Sprintf("partition %d has no quorum: nothing was reset", it.key.ID)
			return &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: reason}
		}
	}
	if command.Abandoned(ctx) {
		return wire.ErrTransientNotAccepted
	}
	err := r.query(ctx, queryQueueReset, items)
	if !errors.Is(err, wire.ErrTransientNotAccepted) && !errors.Is(err, wire.ErrTransientNotCommitted) {
		return err
	}
	var unconfirmed []uint32
	for _, it := range items {
		if it.status != 0 {
			unconfirmed = append(unconfirmed, it.key.ID)
		}
	}
	reason := fmt.Sprintf("the primaries of partitions %v have not confirmed the reset: check their positions", unconfirmed)
	return &wire.Refusal{Code: wire.ErrTransientNotCommitted, Reason: reason}
}

func runQueueReset(ctx context.Context, j *queryJob) ([]byte, error) {
	if j.syncing.Err() != nil {
		return nil, wire.ErrTransientNotAccepted // left to the next round: a reset that the end of this one cut off could not be repeated
	}
	q, args, err := j.openQueue(ctx)
	if err != nil {
		return nil, err
	} else if len(args) < 8 {
		return nil, wire.ErrInvalidCommand
	}
	return nil, q.Reset(ctx, wire.QueuePosition{Value: le.Uint64(args), To: wire.QueueTarget(args[8:])})
}

// openQueue returns the job's queue and its further arguments.
func (j *queryJob) openQueue(ctx context.Context) (*store.Queue, []byte, error) {
	switch {
	case len(j.args) < 8:
		return nil, nil, wire.ErrInvalidCommand
	case ctx.Err() != nil:
		return nil, nil, wire.ErrTransientNotAccepted
	}
	q, err := j.part.Queue(ctx, le.Uint64(j.args))
	return q, j.args[8:], err
}
