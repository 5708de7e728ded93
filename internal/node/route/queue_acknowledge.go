package route

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/wire"
)

// maxAckPartitions is how many partitions of one request are acknowledged at a time.
const maxAckPartitions = 64

// Acknowledge has the primaries commit validated acknowledgements, and returns those that have failed, in order. It waits for at most
// the hold time.
func (q *Queue) Acknowledge(ctx context.Context, acks []wire.Acknowledgement) (failed []wire.FailedAck) {
	if len(acks) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.r.cfg.Hold)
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
	q.r.spawn(func() { q.Acknowledge(q.r.ctx, acks) })
}

// acknowledgePartition is Acknowledge for one partition. An unknown outcome is not retried: a repeated release reports a lost lock.
func (q *Queue) acknowledgePartition(ctx context.Context, acks []wire.Acknowledgement) []wire.FailedAck {
	part, err := q.partition(acks[0].Receipt.Partition)
	if err != nil {
		return failAcks(len(acks), err)
	}
	req := q.newRequest(cluster.CodeAcknowledge)
	req.Group, req.Body = part.GroupID(), (&wire.AcknowledgeMessages{Acks: acks}).Append(req.Body)
	var result wire.Deliveries
	reply, callErr := q.r.holdFor(ctx, call{group: part, need: ReadyLeader, request: req, counted: true, local: func() bool {
		result.Failed, err = q.acknowledgeLocally(ctx, acks)
		return !errors.Is(err, wire.ErrTransientNotAccepted)
	}})
	if reply != nil {
		outOfRange := func(f wire.FailedAck) bool { return int(f.Index) >= len(acks) }
		if err = result.Decode(reply.Payload); err != nil || slices.ContainsFunc(result.Failed, outOfRange) {
			err = wire.ErrTransientNotCommitted
		}
	}
	if err = cmp.Or(callErr, err); err != nil {
		return failAcks(len(acks), err)
	}
	return result.Failed
}

func (q *Queue) acknowledgeLocally(ctx context.Context, acks []wire.Acknowledgement) ([]wire.FailedAck, error) {
	local, err := q.openLocally(ctx, acks[0].Receipt.Partition)
	if err != nil {
		return nil, err
	}
	failed, commit := local.Acknowledge(acks)
	return failed, commit.Wait(ctx)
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

// serveAcknowledge serves cluster.CodeAcknowledge, whose body is a wire.AcknowledgeMessages for one partition.
func (r *Router) serveAcknowledge(ctx context.Context, req *cluster.Request) *cluster.Reply {
	q, body, rejected := r.servedQueue(ctx, req)
	if rejected != nil {
		return rejected
	}
	var m wire.AcknowledgeMessages
	if m.Decode(body) != nil || len(m.Acks) == 0 {
		return invalidRequest()
	}
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	failed, err := q.acknowledgeLocally(ctx, m.Acks)
	if err != nil {
		return rejection(part, err)
	}
	return &cluster.Reply{Payload: (&wire.Deliveries{Failed: failed}).Append(nil)}
}
