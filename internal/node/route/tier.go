package route

import (
	"context"
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// TierStatus returns the status of each partition of some topics, in order. That of a partition without a reachable primary is nil.
func (r *Router) TierStatus(ctx context.Context, topics ...*metadata.Topic) []*store.TierStatus {
	var items []*queryItem
	for _, t := range topics {
		items = append(items, itemsOf(store.KeysOf(t), false)...)
	}
	return r.tierStatuses(ctx, items)
}

// PartitionTierStatus is TierStatus for one partition.
func (r *Router) PartitionTierStatus(ctx context.Context, k store.Key) *store.TierStatus {
	return r.tierStatuses(ctx, []*queryItem{{key: k}})[0]
}

func (r *Router) tierStatuses(ctx context.Context, items []*queryItem) []*store.TierStatus {
	r.queryStatus(ctx, queryTierStatus, items)
	all := make([]*store.TierStatus, len(items))
	for i, it := range items {
		status, d := new(store.TierStatus), decoder{rest: it.result}
		for _, field := range tierStatusFields(status) {
			d.fixed(field)
		}
		if status.Error = string(d.block()); it.status == 0 && d.err == nil {
			all[i] = status
		}
	}
	return all
}

// tierStatusFields lists the numbers of a status in the order of their encoding. The error follows them as a block.
func tierStatusFields(s *store.TierStatus) []any {
	return []any{&s.Start, &s.LocalStart, &s.UploadedEnd, &s.Next, &s.Objects, &s.RemoteBytes, &s.LocalBytes, &s.PendingBytes, &s.PendingAge}
}

func runTierStatus(j *queryJob) (result []byte, _ error) {
	status, leads := j.part.TierStatus()
	if !leads {
		return nil, wire.ErrTransientNotAccepted
	}
	for _, field := range tierStatusFields(&status) {
		result = appendFixed(result, field)
	}
	return appendBlock(result, []byte(status.Error)), nil
}

// TierInventory is [store.Partition.TierInventory] on the primary. It waits for one until ctx ends.
func (r *Router) TierInventory(ctx context.Context, t *metadata.Topic, mp metadata.Partition) (inventory store.TierInventory, _ error) {
	it := &queryItem{key: store.KeyOf(t, mp)}
	if _ = r.query(ctx, queryTierInventory, []*queryItem{it}); it.status != 0 { // which includes a deleted partition
		return inventory, it.status
	}
	d := decoder{rest: it.result}
	d.fixed(&inventory.Floor)
	inventory.Objects = make([]tier.Object, len(d.rest)/binary.Size(tier.Object{}))
	d.fixed(inventory.Objects)
	return inventory, d.status()
}

// runTierInventory returns a tier.Floor, followed by each tier.Object.
func runTierInventory(ctx context.Context, j *queryJob) ([]byte, error) {
	inventory, err := j.part.TierInventory(ctx)
	if err != nil {
		return nil, err
	}
	return appendFixed(appendFixed(nil, inventory.Floor), inventory.Objects), nil
}

// FlushQuorum implements store.Remote.
func (s remoteStore) FlushQuorum(ctx context.Context, part *store.Partition) error {
	return s.r.flushAsPrimary(ctx, part)
}
