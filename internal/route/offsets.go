package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// ForwardOffsetWrite has a partition's primary execute q. local means that this node has become the primary, and nothing was written.
func (r *Router) ForwardOffsetWrite(
	ctx context.Context, part *store.Partition, from store.Origin, number uint64, q store.OffsetRequest,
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
