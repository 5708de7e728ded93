package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// persisted reports whether the partition's replicas flush before they acknowledge.
func (k Key) persisted(cat *metadata.Catalog) bool {
	t, _, exists := k.find(cat)
	return !exists || !t.CachesWrites()
}

// AwaitDurability waits until this node's replicas of a topic flush or cache their writes as t says. It returns the partitions whose
// replicas do so by the end of ctx.
func (s *Store) AwaitDurability(ctx context.Context, t *metadata.Topic) (switched []uint32) {
	for _, mp := range t.Partitions {
		part := s.Partition(t, mp)
		if part != nil && part.AwaitStart(ctx, StartWait) && part.raft.AwaitPersisted(ctx, !t.CachesWrites()) == nil {
			switched = append(switched, mp.ID)
		}
	}
	return switched
}
