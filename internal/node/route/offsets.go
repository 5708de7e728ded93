package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// ForwardOffsetWrite has a partition's primary execute q. local means that this node has become the primary, and nothing was written.
func (r *Router) ForwardOffsetWrite(
	ctx context.Context, part *Partition, from store.Origin, number uint64, q store.OffsetRequest,
) (o store.Outcome, local bool) {
	reply, err := r.forward(ctx, part, command.Once, r.clientRequest(part, from, q.Code(), number, q.Append(nil)))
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

// ReadOffset is [store.Consumer.ReadOffset] on the local replica, or else on the primary. q names the consumer. If the local replica
// is behind, only proxy has the primary asked.
func (r *Router) ReadOffset(ctx context.Context, c store.Consumer, q *wire.GetConsumerOffset, proxy bool) (wire.Reply, error) {
	if r.lostHere(ctx, c.Key.GroupID()) {
		return nil, ErrLost
	}
	if c.Part != nil {
		offset, err := c.ReadOffset(ctx)
		if err == nil || c.Part.Serves() && (!proxy || !r.primaryServesInstead(c.Key, err)) {
			return offset, plainStatus(err)
		}
	}
	offset, err := readOffsetCall.Call(ctx, r.Partition(c.Key), q)
	return offset, plainStatus(err)
}

var readOffsetCall = PrimaryCall[*wire.GetConsumerOffset, wire.Reply]{
	Code: wire.CodeGetConsumerOffset, Effect: command.Read, Forwarded: true, reportsLoss: true,
	Request: Message[wire.GetConsumerOffset], Reply: optionalReply[wire.OffsetReply],
}

func (r *Router) serveOffsetRead(ctx context.Context, part *store.Partition, q *wire.GetConsumerOffset) (wire.Reply, error) {
	c, err := r.findConsumer(part, q.Consumer, wire.U128{})
	if err != nil {
		return nil, err
	}
	if q.Consumer.Kind == wire.ConsumerGroup && r.cfg.Store.Catalog().Group(q.Stream, q.Topic, q.Consumer.ID) == nil {
		return nil, nil // deleted since the sender looked
	}
	return c.ReadOffset(ctx)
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
