package keeper

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// CountUnreferenced counts the objects that no partition lists. After a claim, garbage collection deletes them sooner or later.
func (k *Keeper) CountUnreferenced(ctx context.Context) (count wire.UnreferencedObjects, err error) {
	if k.bucket == nil || k.cfg.Store.Catalog().ObjectStore().ID == 0 {
		return count, nil
	}
	if k.verifying.Acquire(ctx, 1) != nil {
		return count, wire.ErrTransientNotAccepted
	}
	defer k.verifying.Release(1)
	if count, err = countUnreferenced(ctx, k.bucket.WithoutMarker(), clusterView{k.cfg}); err != nil {
		return count, command.Refusef(wire.ErrObjectStore, "%v", err)
	}
	return count, nil
}

func countUnreferenced(ctx context.Context, store objstore.Store, source partitionSource) (count wire.UnreferencedObjects, _ error) {
	partitions, _, err := source.partitions(ctx)
	if err != nil {
		return count, err
	}
	for listed, err := range listGroups(ctx, store) {
		if err != nil {
			return count, err
		}
		var v inventory
		if p, exists := partitions[listed.group]; exists {
			if v, err = source.inventory(ctx, p); err != nil {
				return count, fmt.Errorf("a tiered partition is unavailable: %w", err)
			}
		}
		before := count.Objects
		for name, size := range listed.sizes {
			if _, referenced := v.find(name); !referenced {
				count.Objects, count.Bytes = count.Objects+1, count.Bytes+uint64(size)
			}
		}
		count.Partitions += min(1, count.Objects-before)
	}
	return count, nil
}
