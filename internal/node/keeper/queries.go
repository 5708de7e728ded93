package keeper

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

var (
	statusQuery = route.Query[route.None, upkeep.TierStatus]{
		Kind: route.QueryTierStatus, Effect: command.Read, Primary: true, Request: route.Empty,
		Reply: func(c *route.Coder, s *upkeep.TierStatus) {
			c.Fixed(&s.Start, &s.LocalStart, &s.UploadedEnd, &s.Next, &s.Objects, &s.RemoteBytes, &s.LocalBytes, &s.PendingBytes, &s.PendingAge)
			c.TextBlock(&s.Error)
		},
	}
	inventoryQuery = route.Query[route.None, upkeep.TierInventory]{
		Kind: route.QueryTierInventory, Effect: command.Read, Primary: true, Request: route.Empty,
		Reply: func(c *route.Coder, v *upkeep.TierInventory) {
			c.Fixed(&v.Floor)
			route.FixedList(c, &v.Objects)
		},
	}
	positionQuery = route.Query[route.None, *tier.Position]{
		Kind: route.QueryTierPosition, Effect: command.Read, Primary: true, Request: route.Empty,
	}
	importQuery = route.Query[[]byte, route.None]{
		Kind: route.QueryTierImport, Effect: command.Idempotent, Primary: true, Request: (*route.Coder).Bytes, Reply: route.Empty,
	}
)

func (k *Keeper) handleQueries(r *route.Router) {
	statusQuery.Handle(r, func(_ context.Context, j *route.Job, _ route.None) (upkeep.TierStatus, error) {
		return requirePrimary(k.cfg.Upkeep.Partition(j.Part).TierStatus())
	})
	inventoryQuery.Handle(r, func(ctx context.Context, j *route.Job, _ route.None) (upkeep.TierInventory, error) {
		return k.cfg.Upkeep.Partition(j.Part).TierInventory(ctx)
	})
	positionQuery.Handle(r, func(_ context.Context, j *route.Job, _ route.None) (*tier.Position, error) {
		at, leads := k.cfg.Upkeep.Partition(j.Part).TierPosition()
		return requirePrimary(&at, leads)
	})
	importQuery.Handle(r, func(ctx context.Context, j *route.Job, run []byte) (route.None, error) {
		return route.None{}, k.cfg.Upkeep.Partition(j.Part).Import(ctx, run)
	})
}

func requirePrimary[T any](result T, leads bool) (T, error) {
	if !leads {
		return result, wire.ErrTransientNotAccepted
	}
	return result, nil
}

// PartitionStatuses returns the status of each partition, or nil for one without a reachable primary.
func (k *Keeper) PartitionStatuses(ctx context.Context, keys ...store.Key) []*upkeep.TierStatus {
	items, all := statusQuery.Items(keys, route.None{}), make([]*upkeep.TierStatus, len(keys))
	statusQuery.Report(ctx, k.cfg.Router, items)
	for i := range items {
		if items[i].Status == 0 {
			all[i] = &items[i].Out
		}
	}
	return all
}

// ImportObjects is [upkeep.Partition.Import] on the primary. It retries until ctx ends.
func (k *Keeper) ImportObjects(ctx context.Context, t *metadata.Topic, mp metadata.Partition, run []byte) error {
	_, err := importQuery.One(ctx, k.cfg.Router, store.KeyOf(t, mp), run)
	return err
}
