package queue

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// maxAckPartitions is how many partitions of one request are acknowledged at a time.
const maxAckPartitions = 64

// partitionAcks are the acknowledgements for one partition.
type partitionAcks struct {
	subscription uint64
	message      wire.AcknowledgeMessages
}

// acknowledgeCall is not repeated after an unknown outcome: a repeated release reports a lost lock.
var acknowledgeCall = route.PrimaryCall[partitionAcks, wire.Deliveries]{
	Code: cluster.CodeAcknowledge, Forwarded: true,
	Request: func(c *route.Coder, a *partitionAcks) {
		if !c.Decoding() {
			c.Header.Partition = 0 // the receipts name it
			// The primary need only know the partition and the queue. The locks would expire while a slow disk delays later metadata.
			c.Header.Position = max(c.Header.Group.Created(), a.subscription)
		}
		c.Fixed(&a.subscription)
		c.Message(&a.message)
		c.Require(len(a.message.Acks) > 0)
	},
	Reply: func(c *route.Coder, d *wire.Deliveries) { c.Message(d) },
}

// Acknowledge has the primaries commit validated acknowledgements, and returns those that have failed, in order. It waits for at most
// the hold time.
func (q *Queue) Acknowledge(ctx context.Context, acks []wire.Acknowledgement) (failed []wire.FailedAck) {
	if len(acks) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.s.cfg.Router.HoldTime())
	defer cancel()
	if !slices.ContainsFunc(acks, func(a wire.Acknowledgement) bool { return a.Receipt.Partition != acks[0].Receipt.Partition }) {
		return q.acknowledgePartition(ctx, acks)
	}
	batches, indexes := map[uint32][]wire.Acknowledgement{}, map[uint32][]uint32{}
	for i, a := range acks {
		id := a.Receipt.Partition
		batches[id], indexes[id] = append(batches[id], a), append(indexes[id], uint32(i))
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxAckPartitions)
	for id, batch := range batches {
		g.Go(func() error {
			some := q.acknowledgePartition(ctx, batch)
			mu.Lock()
			defer mu.Unlock()
			for _, f := range some {
				failed = append(failed, wire.FailedAck{Index: indexes[id][f.Index], Refusal: f.Refusal})
			}
			return nil
		})
	}
	_ = g.Wait() // the failures are in the result
	slices.SortFunc(failed, func(a, b wire.FailedAck) int { return cmp.Compare(a.Index, b.Index) })
	return failed
}

// Return unlocks messages that have not reached their worker. It does not block. If it fails, their locks expire.
func (q *Queue) Return(delivered []wire.DeliveredPartition) {
	var acks []wire.Acknowledgement
	for _, p := range delivered {
		for _, r := range p.Ranges {
			acks = append(acks, wire.Acknowledgement{Receipt: p.Receipt(r.Offset), Count: r.Count, Kind: wire.AckReturn})
		}
	}
	q.s.tasks.Go(func() { q.Acknowledge(q.s.tasks.Context(), acks) })
}

// acknowledgePartition is Acknowledge for one partition.
func (q *Queue) acknowledgePartition(ctx context.Context, acks []wire.Acknowledgement) []wire.FailedAck {
	part, err := q.partition(acks[0].Receipt.Partition)
	if err != nil {
		return failAcks(len(acks), err)
	}
	result, err := acknowledgeCall.Call(ctx, part, partitionAcks{q.subscription, wire.AcknowledgeMessages{Acks: acks}})
	if slices.ContainsFunc(result.Failed, func(f wire.FailedAck) bool { return int(f.Index) >= len(acks) }) {
		err = wire.ErrTransientNotCommitted
	}
	if err != nil {
		return failAcks(len(acks), err)
	}
	return result.Failed
}

func (s *Service) serveAcknowledge(ctx context.Context, part *store.Partition, a partitionAcks) (wire.Deliveries, error) {
	q := Queue{queueKey: queueKey{part.Stream, part.Topic, a.subscription}, s: s}
	local, err := q.openLocally(ctx, part.ID)
	if err != nil {
		return wire.Deliveries{}, err
	}
	failed, commit := local.Acknowledge(a.message.Acks)
	return wire.Deliveries{Failed: failed}, commit.Wait(ctx)
}

// failAcks returns the same failure for n acknowledgements.
func failAcks(n int, err error) []wire.FailedAck {
	refusal := wire.Refusal{Code: wire.StatusOf(err), Reason: err.Error()}
	if refusal.Code == wire.ErrPartitionNotFound || refusal.Code == wire.ErrResourceNotFound {
		refusal = wire.Refusal{Code: wire.ErrStaleReceipt, Reason: "the receipt's partition does not exist"}
	}
	failed := make([]wire.FailedAck, n)
	for i := range failed {
		failed[i] = wire.FailedAck{Index: uint32(i), Refusal: refusal}
	}
	return failed
}
