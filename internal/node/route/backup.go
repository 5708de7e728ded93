package route

import (
	"cmp"
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Export is [store.Consumer.Export] on the local replica, or else on the primary.
func (r *Router) Export(
	ctx context.Context, c store.Consumer, q *wire.ExportMessages, maxBytes int, budget *store.Budget, out *store.Polled,
) error {
	if r.lostHere(ctx, c.Key.GroupID()) {
		return ErrLost
	}
	if c.Part != nil {
		err := c.Export(ctx, q, maxBytes, budget, out)
		if err == nil || c.Part.Serves() && !r.primaryServesInstead(c.Key, err) {
			return plainStatus(err)
		}
	}
	res, err := budget.Reserve(ctx, min(maxBytes, store.MaxUnwritten))
	if err != nil {
		return err
	}
	part, limited := r.Partition(c.Key), *q
	limited.MaxBytes = uint32(res.Bytes)
	req := r.clientRequest(part, store.Origin{}, wire.CodeExportMessages, 0, limited.Append(nil))
	req.Large = true
	reply, err := r.forward(ctx, part, command.Read, req)
	if reply == nil {
		res.Cancel()
		return cmp.Or[error](err, wire.ErrTransientNotAccepted) // without an error, a replica has arrived during the call
	}
	if q.Bounds {
		out.SetBounds(q.PartitionID, reply.Payload)
	} else {
		err = out.DecodeRemote(reply.Payload)
	}
	res.Charge(out, true)
	return err
}

func (r *Router) serveExport(ctx context.Context, req *cluster.Request) *cluster.Reply {
	var q wire.ExportMessages
	if q.Decode(req.Body) != nil {
		return invalidRequest()
	}
	c, rejected := r.ledConsumer(ctx, req, wire.Consumer{})
	if rejected != nil {
		return rejected
	}
	out := new(store.Polled)
	if err := c.Export(ctx, &q, int(min(q.MaxBytes, store.MaxUnwritten)), r.cfg.Store.NewBudget(nil), out); err != nil {
		return rejection(c.Part, err)
	}
	if q.Bounds {
		return &cluster.Reply{Payload: out.AppendRecords(nil)[0]}
	}
	return polledReply(out)
}

type restoreRequest struct {
	from     store.Origin
	messages *wire.RestoreMessages
}

var restoreCall = PrimaryCall[restoreRequest, wire.Reply]{
	Code: wire.CodeRestoreMessages, Large: true, Forwarded: true,
	Request: func(c *Coder, q *restoreRequest) {
		InHeader(c, &c.Header.Client, &q.from.Client)
		InHeader(c, &c.Header.User, &q.from.User)
		InHeader(c, &c.Header.Session, &q.from.Session)
		InHeader(c, &c.Header.OwnerGeneration, &q.from.OwnerGeneration)
		Message(c, &q.messages)
	},
	Reply: optionalReply[wire.MessagesRestored],
}

// Restore is [store.Partition.Restore] on this node or, if forward is set, on the primary. A restore may be repeated.
func (r *Router) Restore(
	ctx context.Context, part *Partition, from store.Origin, m *wire.RestoreMessages, forward bool, budget *store.Budget,
) (wire.Reply, error) {
	if forward && part.Follows() {
		return restoreCall.Call(ctx, part, restoreRequest{from, m})
	}
	if local := part.Local(); local != nil {
		return local.Restore(ctx, from, m, budget)
	}
	return nil, wire.ErrTransientNotAccepted
}

func (r *Router) serveRestore(ctx context.Context, part *store.Partition, q restoreRequest) (wire.Reply, error) {
	if r.ExpandsTooFar(q.messages.Records) {
		return nil, wire.ErrTooBigMessagePayload
	}
	return part.Restore(ctx, q.from, q.messages, r.cfg.Store.NewBudget(nil))
}
