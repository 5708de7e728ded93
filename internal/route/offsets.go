package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// ForwardOffsetWrite has a partition's primary execute q. local means that this node has become the primary, and nothing was written.
func (r *Router) ForwardOffsetWrite(
	ctx context.Context, part *store.Partition, from store.Origin, number uint64, q store.OffsetRequest,
) (o store.Outcome, local bool) {
	reply, err := r.callPrimary(ctx, part, r.clientRequest(part, from, q.Code(), number, q.Append(nil)))
	if reply == nil {
		return store.Outcome{Err: err}, err == nil
	}
	return store.Outcome{Term: uint64(reply.View), Index: reply.Op}, false
}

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
		a.answer(rejection(a.part, o.Err))
	} else {
		a.answer(committedReply(o, wire.AppendResultOK(nil)))
	}
}
