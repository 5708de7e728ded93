package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// DeleteRecords runs [store.Partition.DeleteRecords] on the primary.
func (r *Router) DeleteRecords(ctx context.Context, part *Partition, offset int64) (start uint64, _ error) {
	reply, err := r.holdFor(ctx, call{
		group: part, need: ReadyLeader, effect: command.EffectOf(&wire.DeleteRecords{Before: uint64(offset)}), counted: true,
		request: &cluster.Request{
			Operation: wire.OpNonReplicated, Code: cluster.CodeDeleteRecords, Group: part.GroupID(), Body: le.AppendUint64(nil, uint64(offset)),
		},
		serve: func() wire.ErrorCode {
			err := error(wire.ErrTransientNotAccepted)
			if local := part.Local(); local != nil {
				start, err = r.deleteRecords(ctx, local, offset)
			}
			return wire.StatusOf(err)
		},
	})
	switch {
	case errors.Is(err, wire.ErrInvalidCommand):
		return 0, wire.ErrFeatureUnavailable // the primary runs an older release
	case reply == nil:
		return start, err
	case len(reply.Payload) != 8:
		return 0, wire.ErrTransientNotCommitted
	}
	return le.Uint64(reply.Payload), nil
}

func (r *Router) deleteRecords(ctx context.Context, part *store.Partition, offset int64) (uint64, error) {
	t, _, exists := part.Key.Find(r.cfg.Store.Catalog())
	if !exists {
		return 0, wire.ErrPartitionNotFound
	}
	return part.DeleteRecords(ctx, t, offset)
}

func (r *Router) serveDeleteRecords(ctx context.Context, req *cluster.Request) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	switch {
	case rejected != nil:
		return rejected
	case len(req.Body) != 8:
		return invalidRequest()
	}
	start, err := r.deleteRecords(ctx, part, int64(le.Uint64(req.Body)))
	if err != nil {
		return rejection(part, err)
	}
	return &cluster.Reply{Payload: le.AppendUint64(nil, start)}
}
