package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ImportObjects is [store.Partition.Import] on the primary. It retries until ctx ends.
func (r *Router) ImportObjects(ctx context.Context, t *metadata.Topic, mp metadata.Partition, run []byte) error {
	if !r.cfg.Store.Catalog().Supports(metadata.ImportedObjects) {
		return wire.ErrFeatureUnavailable
	}
	it := &queryItem{key: store.KeyOf(t, mp), args: run}
	if _ = r.query(ctx, queryTierImport, []*queryItem{it}); it.status != 0 { // which includes a deleted partition
		return it.status
	}
	return nil
}
