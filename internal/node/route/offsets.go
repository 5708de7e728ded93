package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ForwardOffsetWrite has a partition's primary execute q. local means that this node has become the primary, and nothing was written.
func (r *Router) ForwardOffsetWrite(
	ctx context.Context, part *Partition, from store.Origin, number uint64, q store.OffsetRequest,
) (o store.Outcome, local bool) {
	reply, err := r.callPrimary(ctx, part, r.clientRequest(part, from, q.Code(), number, q.Append(nil)))
	if refusal, ok := errors.AsType[*finalRefusal](err); ok {
		return store.Outcome{Err: refusal.code, Receipt: refusal.receipt}, false
	}
	if reply == nil {
		return store.Outcome{Err: err}, err == nil
	}
	return store.Outcome{Term: uint64(reply.View), Index: reply.Op, Receipt: reply.Commit}, false
}

// finalRefusal is the error of a forwarded write that the partition has decided.
type finalRefusal struct {
	code    wire.ErrorCode
	receipt uint64
}

func (e *finalRefusal) Error() string { return e.code.Error() }
func (e *finalRefusal) Unwrap() error { return e.code }

func (r *Router) serveOffsetWrite(
	ctx context.Context, req *cluster.Request, q store.OffsetRequest, answer func(*cluster.Reply),
) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	if q.Decode(req.Body) != nil {
		return invalidRequest()
	}
	c, err := r.findConsumer(part, q.Target().Consumer, req.Client)
	if err != nil {
		return rejection(part, wire.ErrResourceNotFound)
	}
	if err = c.PrepareWrite(ctx); err == nil {
		err = c.WriteOffset(ctx, originOf(req), req.Request, q, store.Submit{Inline: true}, offsetAnswer{part, answer})
	}
	if err != nil {
		return rejection(part, err)
	}
	return nil
}

// ReadOffset is [store.Consumer.ReadOffset] on the local replica, or else on the primary. q names the consumer.
func (r *Router) ReadOffset(ctx context.Context, c store.Consumer, q *wire.GetConsumerOffset, allowStale bool) (wire.Reply, error) {
	if r.lostHere(ctx, c.Key.GroupID()) {
		return nil, ErrLost
	}
	if c.Part != nil {
		offset, err := c.ReadOffset(ctx, allowStale)
		if err == nil || c.Part.Serves() && (!allowStale || !r.supports(metadata.ProxiedRequests) || !r.primaryServesInstead(c.Key, err)) {
			return offset, plainStatus(err)
		}
	}
	part := r.Partition(c.Key)
	reply, err := r.readPrimary(ctx, part, r.clientRequest(part, store.Origin{}, wire.CodeGetConsumerOffset, 0, q.Append(nil)))
	switch {
	case reply == nil:
		return nil, retryLater(err)
	case len(reply.Payload) == 0:
		return nil, nil
	}
	offset := new(wire.OffsetReply)
	return offset, offset.Decode(reply.Payload)
}

func (r *Router) serveOffsetRead(ctx context.Context, req *cluster.Request) *cluster.Reply {
	var q wire.GetConsumerOffset
	if q.Decode(req.Body) != nil {
		return invalidRequest()
	}
	c, rejected := r.ledConsumer(ctx, req, q.Consumer)
	if rejected != nil {
		return rejected
	}
	if q.Consumer.Kind == wire.ConsumerGroup && r.cfg.Store.Catalog().Group(q.Stream, q.Topic, q.Consumer.ID) == nil {
		return &cluster.Reply{} // deleted since the sender looked
	}
	switch offset, err := c.ReadOffset(ctx, false); {
	case err != nil:
		return rejection(c.Part, err)
	case offset != nil:
		return &cluster.Reply{Payload: offset.Append(nil)}
	}
	return &cluster.Reply{}
}

// offsetAnswer replies to a forwarded offset write.
type offsetAnswer struct {
	part   *store.Partition
	answer func(*cluster.Reply)
}

// Done implements store.Answer.
func (a offsetAnswer) Done(o store.Outcome) {
	if o.Err != nil {
		reply := rejection(a.part, o.Err)
		if o.Receipt != 0 {
			reply.Commit = o.Receipt
		}
		a.answer(reply)
	} else {
		a.answer(committedReply(o, wire.AppendResultOK(nil)))
	}
}
