package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

var deleteRecordsCall = PrimaryCall[int64, uint64]{
	Code: cluster.CodeDeleteRecords, Request: Fixed[int64], Reply: Fixed[uint64], Bare: true, Forwarded: true,
	EffectOf: func(offset int64) command.Effect {
		return command.EffectOf(&wire.DeleteRecords{Before: uint64(offset)})
	},
}

// DeleteRecords runs [store.Partition.DeleteRecords] on the primary.
func (r *Router) DeleteRecords(ctx context.Context, part *Partition, offset int64) (start uint64, _ error) {
	start, err := deleteRecordsCall.Call(ctx, part, offset)
	if errors.Is(err, wire.ErrInvalidCommand) {
		return 0, wire.ErrFeatureUnavailable // the primary runs an older release
	}
	return start, ErrorOf(wire.StatusOf(err))
}

func (r *Router) serveDeleteRecords(ctx context.Context, part *store.Partition, offset int64) (start uint64, _ error) {
	t, _, exists := part.Key.Find(r.cfg.Store.Catalog())
	if !exists {
		return 0, wire.ErrPartitionNotFound
	}
	return part.DeleteRecords(ctx, t, offset)
}
