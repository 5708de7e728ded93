package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

var (
	statusQuery = Query[None, store.TierStatus]{
		Kind: QueryTierStatus, Effect: command.Read, Primary: true, Request: Empty,
		Reply: func(c *Coder, s *store.TierStatus) {
			c.Fixed(&s.Start, &s.LocalStart, &s.UploadedEnd, &s.Next, &s.Objects, &s.RemoteBytes, &s.LocalBytes, &s.PendingBytes, &s.PendingAge)
			c.TextBlock(&s.Error)
		},
	}
	inventoryQuery = Query[None, store.TierInventory]{
		Kind: QueryTierInventory, Effect: command.Read, Primary: true, Request: Empty,
		Reply: func(c *Coder, v *store.TierInventory) {
			c.Fixed(&v.Floor)
			FixedList(c, &v.Objects)
		},
	}
	positionQuery = Query[None, *tier.Position]{Kind: QueryTierPosition, Effect: command.Read, Primary: true, Request: Empty}
	importQuery   = Query[[]byte, None]{
		Kind: QueryTierImport, Effect: command.Idempotent, Primary: true, Request: (*Coder).Bytes, Reply: Empty,
	}
)

func handleTierQueries(r *Router) {
	statusQuery.Handle(r, func(_ context.Context, j *Job, _ None) (store.TierStatus, error) {
		return requirePrimary(j.Part.TierStatus())
	})
	inventoryQuery.Handle(r, func(ctx context.Context, j *Job, _ None) (store.TierInventory, error) {
		return j.Part.TierInventory(ctx)
	})
	positionQuery.Handle(r, func(_ context.Context, j *Job, _ None) (*tier.Position, error) {
		at, leads := j.Part.TierPosition()
		return requirePrimary(&at, leads)
	})
	importQuery.Handle(r, func(ctx context.Context, j *Job, run []byte) (None, error) { return None{}, j.Part.Import(ctx, run) })
}

func requirePrimary[T any](result T, leads bool) (T, error) {
	if !leads {
		return result, wire.ErrTransientNotAccepted
	}
	return result, nil
}

// TierStatus returns the status of each partition of some topics, in order. That of a partition without a reachable primary is nil.
func (r *Router) TierStatus(ctx context.Context, topics ...*metadata.Topic) []*store.TierStatus {
	var keys []store.Key
	for _, t := range topics {
		keys = append(keys, store.KeysOf(t)...)
	}
	return r.tierStatuses(ctx, keys...)
}

// PartitionTierStatus is TierStatus for one partition.
func (r *Router) PartitionTierStatus(ctx context.Context, k store.Key) *store.TierStatus {
	return r.tierStatuses(ctx, k)[0]
}

func (r *Router) tierStatuses(ctx context.Context, keys ...store.Key) []*store.TierStatus {
	items, all := statusQuery.Items(keys, None{}), make([]*store.TierStatus, len(keys))
	statusQuery.Report(ctx, r, items)
	for i := range items {
		if items[i].Status == 0 {
			all[i] = &items[i].Out
		}
	}
	return all
}

// TierInventory is [store.Partition.TierInventory] on the primary. It waits for one until ctx ends.
func (r *Router) TierInventory(ctx context.Context, t *metadata.Topic, mp metadata.Partition) (store.TierInventory, error) {
	return inventoryQuery.One(ctx, r, store.KeyOf(t, mp), None{})
}

// TierPositions returns [store.Partition.TierPosition] of those partitions that have a reachable primary.
func (r *Router) TierPositions(ctx context.Context, keys []store.Key) tier.Positions {
	items, positions := positionQuery.Items(keys, None{}), tier.Positions{}
	positionQuery.Report(ctx, r, items)
	for _, it := range items {
		if it.Out != nil {
			positions[it.Key.GroupID()] = it.Out
		}
	}
	return positions
}

// ImportObjects is [store.Partition.Import] on the primary. It retries until ctx ends.
func (r *Router) ImportObjects(ctx context.Context, t *metadata.Topic, mp metadata.Partition, run []byte) error {
	if !r.cfg.Store.Catalog().Supports(metadata.ImportedObjects) {
		return wire.ErrFeatureUnavailable
	}
	_, err := importQuery.One(ctx, r, store.KeyOf(t, mp), run)
	return err
}
