package route

import (
	"context"
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// backlogQuery is the body of cluster.CodeBacklog, before a wire.PollMessages that names the consumer, the strategy and the count.
type backlogQuery struct {
	Limit uint32 // of the measurement; 0 = none is wanted
	Size  store.BacklogSize
}

// backlogReply is the payload of its reply. Next is the readable end; if the log ends later, its next offset u64 follows.
type backlogReply struct {
	Start, Next, Generation uint64
	Size                    store.BacklogSize
}

// Backlog is [store.Consumer.Backlog] on the local replica, which must be running, or else on the primary. who is the consumer's name.
func (r *Router) Backlog(
	ctx context.Context, c *store.Consumer, who wire.Consumer, from wire.PollingStrategy, count uint32, budget *store.Budget,
) (store.Backlog, error) {
	if c.Part != nil {
		return c.Backlog(ctx, from, count, budget)
	}
	got, logEnd, err := r.askBacklog(ctx, c.Key, backlogQuery{}, wire.PollMessages{Consumer: who, Strategy: from, Count: count})
	return c.BacklogAt(got.Start, got.Next, logEnd, got.Generation), err
}

// Measure returns the size of a backlog's records, or limit if they do not all fit.
func (r *Router) Measure(ctx context.Context, size *store.BacklogSize, b store.Backlog, limit int, budget *store.Budget) (int, error) {
	if b.End.Part != nil {
		if err := size.Measure(ctx, b, limit, budget); err != nil {
			return 0, err
		}
	} else if !size.Covers(b, limit) {
		poll := wire.PollMessages{Consumer: wire.SingleConsumer(wire.ID(0)), Strategy: wire.FromOffset(b.Start)}
		got, _, err := r.askBacklog(ctx, b.End.Key, backlogQuery{uint32(limit), *size}, poll)
		if err != nil {
			return 0, err
		}
		*size = got.Size
	}
	return int(min(size.Bytes, uint64(limit))), nil
}

// askBacklog waits only briefly for a primary, since the other partitions of the fetch wait too.
func (r *Router) askBacklog(
	ctx context.Context, k store.Key, q backlogQuery, poll wire.PollMessages,
) (got backlogReply, logEnd uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	part := r.Partition(k)
	poll.Stream, poll.Topic, poll.Partition = wire.ID(k.Stream), wire.ID(k.Topic), wire.SomePartition(k.ID)
	req := r.clientRequest(part, store.Origin{}, cluster.CodeBacklog, 0, poll.Append(appendFixed(nil, q)))
	reply, err := r.forward(ctx, part, command.Read, req)
	if err != nil {
		return got, 0, err
	} else if reply == nil {
		return got, 0, wire.ErrTransientNotAccepted // the next round finds the local replica
	}
	d := Coder{buf: reply.Payload, decoding: true}
	if d.Fixed(&got); d.Optional(true) {
		d.Fixed(&logEnd)
	}
	if d.failed {
		err = wire.ErrInvalidCommand
	}
	return got, max(logEnd, got.Next), err
}

func (r *Router) serveBacklog(ctx context.Context, req *cluster.Request) *cluster.Reply {
	var q backlogQuery
	var poll wire.PollMessages
	if n, err := binary.Decode(req.Body, le, &q); err != nil || poll.Decode(req.Body[n:]) != nil {
		return invalidRequest()
	}
	c, rejected := r.ledConsumer(ctx, req, poll.Consumer)
	if rejected != nil {
		return rejected
	}
	budget := r.cfg.Store.NewBudget(nil)
	b, err := c.Backlog(ctx, poll.Strategy, poll.Count, budget)
	if err == nil && q.Limit > 0 {
		err = q.Size.Measure(ctx, b, int(q.Limit), budget)
	}
	if err != nil {
		return rejection(c.Part, err)
	}
	next, _ := b.End.Next()
	payload := appendFixed(nil, backlogReply{b.Start, next, b.Generation, q.Size})
	if b.LogEnd > next {
		payload = appendFixed(payload, b.LogEnd)
	}
	return &cluster.Reply{Payload: payload}
}
