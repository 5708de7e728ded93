package queue

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// gatherTime is how long an acquisition that has messages goes on to further partitions. See also GatherWait.
const gatherTime = 10 * time.Millisecond

// acquisition asks one node for messages. As the body of cluster.CodeAcquire, its fields are u32 each. The reply is a wire.Deliveries,
// and its Op counts the partitions that have failed.
type acquisition struct {
	count, maxBytes uint32
	turn            uint32 // selects the first partition
	partitions      []uint32
}

// acquireFrom locks messages on a node. failures counts the partitions that did not answer.
func (q *Queue) acquireFrom(
	ctx context.Context, node uint64, a acquisition, budget *store.Budget,
) (got []wire.DeliveredPartition, failures int) {
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait+route.CallGrace)
	defer cancel()
	if node == q.s.cfg.Peers.Self() {
		return q.acquireLocally(ctx, a, budget)
	}
	res, err := budget.Reserve(ctx, int(a.maxBytes)/remoteReserveShare+1)
	if err != nil {
		return nil, len(a.partitions)
	}
	defer res.Cancel()
	return q.acquireRemotely(ctx, node, a)
}

// remoteReserveShare is the part of the largest reply that is reserved for a call. Most replies are far smaller, and full reservations
// would exhaust the budget of a connection with a few workers.
const remoteReserveShare = 8

func (q *Queue) acquireLocally(ctx context.Context, a acquisition, budget *store.Budget) (got []wire.DeliveredPartition, failures int) {
	want, n := Acquire{Count: a.count, MaxBytes: int(a.maxBytes), Budget: budget}, uint32(len(a.partitions))
	var out Acquired
	defer out.Release()
	var first time.Time
	for i := uint32(0); i < n && (len(got) == 0 || time.Since(first) < gatherTime); i++ {
		local, err := q.openLocally(ctx, a.partitions[(a.turn%n+i)%n])
		if err == nil {
			err = local.Acquire(ctx, want, &out)
		}
		switch {
		case err != nil:
			failures++
			continue
		case out.Count == 0:
			continue
		case len(got) == 0:
			var cancel context.CancelFunc
			first = time.Now()
			ctx, cancel = context.WithTimeout(ctx, GatherWait)
			defer cancel()
		case out.Alone || len(out.Records) > want.MaxBytes: // it must be the first of a reply
			local.Return(&out)
			return got, failures
		}
		got, want.Count, want.MaxBytes = append(got, out.DeliveredPartition), want.Count-out.Count, want.MaxBytes-len(out.Records)
		if out.Alone || want.Count == 0 || want.MaxBytes <= int(a.maxBytes)/2 {
			break
		}
	}
	return got, failures
}

// acquireRemotely gives up when ctx ends, the node falls silent, or another takes over from it, as it does if its disk hangs. The messages
// of a late reply are returned to the queue.
func (q *Queue) acquireRemotely(ctx context.Context, node uint64, a acquisition) ([]wire.DeliveredPartition, int) {
	req := q.newRequest(cluster.CodeAcquire)
	req.Body, req.Large = appendUint32s(appendUint32s(req.Body, a.count, a.maxBytes, a.turn), a.partitions...), true
	var decided atomic.Bool // by the reply, or by giving up
	replied := make(chan *cluster.Reply, 1)
	q.s.cfg.Peers.Call(node, req, func(reply *cluster.Reply, _ error) {
		if !decided.Swap(true) {
			replied <- reply
		} else if late, _ := a.decodeReply(reply); len(late) > 0 {
			q.Return(late)
		}
	})
	tick := time.NewTicker(route.CallGrace)
	defer tick.Stop()
	for {
		select {
		case reply := <-replied:
			return a.decodeReply(reply)
		case <-tick.C:
			hopeless := ctx.Err() != nil || !q.s.cfg.Router.Reachable(node) || q.replaced(node, a.partitions)
			if hopeless && !decided.Swap(true) {
				return nil, len(a.partitions)
			}
		}
	}
}

// replaced reports whether another node than the given one is known to lead any of the partitions.
func (q *Queue) replaced(node uint64, partitions []uint32) bool {
	return slices.ContainsFunc(partitions, func(id uint32) bool {
		part, err := q.partition(id)
		if err != nil {
			return false
		}
		leader := part.Leader().Leader
		return leader != 0 && leader != node
	})
}

// decodeReply takes nil for a call that has failed.
func (a acquisition) decodeReply(reply *cluster.Reply) (got []wire.DeliveredPartition, failures int) {
	var d wire.Deliveries
	if reply == nil || reply.Status != 0 || d.Decode(reply.Payload) != nil {
		return nil, len(a.partitions)
	}
	return d.Partitions, int(reply.Op)
}

func (s *Service) serveAcquire(ctx context.Context, req *cluster.Request) *cluster.Reply {
	q, body, rejected := s.servedQueue(ctx, req)
	if rejected != nil {
		return rejected
	}
	fields, budget := decodeUint32s(body), s.cfg.Store.NewBudget(nil)
	if len(fields) < 3 {
		return &cluster.Reply{Status: wire.ErrInvalidCommand}
	}
	got, failures := q.acquireLocally(ctx, acquisition{fields[0], fields[1], fields[2], fields[3:]}, budget)
	encoded := (&wire.Deliveries{Partitions: got}).Append(nil)
	res := budget.Hold(cap(encoded))
	return &cluster.Reply{Op: uint64(failures), Records: [][]byte{encoded}, Written: res.Cancel}
}
