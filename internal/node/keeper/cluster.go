package keeper

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// clusterView gives the claims and the collector access to the cluster. Its methods set their own deadlines.
type clusterView struct{ Config }

func (v clusterView) commit(ctx context.Context, op wire.Operation, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	if err := v.Router.Commit(ctx, &metadata.Command{Operation: op, Body: body}).Err; err != nil {
		return fmt.Errorf("commit to the metadata: %w", err)
	}
	return nil
}

func (v clusterView) confirmedCatalog(ctx context.Context) (*metadata.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	if !v.Store.SyncMetadata(ctx) {
		return nil, errors.New("the metadata has no quorum")
	}
	return v.Store.Catalog(), nil
}

func (v clusterView) addToken(ctx context.Context, token uint64) error {
	return v.commit(ctx, metadata.OpClaimStore, (&metadata.ClaimStore{Token: token}).Append(nil))
}

func (v clusterView) tokens(ctx context.Context) ([]uint64, error) {
	cat, err := v.confirmedCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return cat.ObjectStore().Claims, nil
}

func (v clusterView) partitions(ctx context.Context) (map[group.ID]partition, uint64, error) {
	cat, err := v.confirmedCatalog(ctx)
	if err != nil {
		return nil, 0, err
	}
	all := map[group.ID]partition{}
	for t, p := range cat.Partitions() {
		all[p.Group()] = partition{t, p}
	}
	return all, cat.Index(), nil
}

func (v clusterView) inventory(ctx context.Context, p partition) (inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*store.CommitWait)
	defer cancel()
	reply, err := inventoryQuery.One(ctx, v.Router, store.KeyOf(p.topic, p.Partition), route.None{})
	return inventory{p, reply.Floor, reply.Objects}, err
}

func (v clusterView) logEnd(ctx context.Context, p partition) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	status, err := statusQuery.One(ctx, v.Router, store.KeyOf(p.topic, p.Partition), route.None{})
	return status.Next, err
}
