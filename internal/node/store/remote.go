package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Remote reaches the partitions of which this node has no replica. Package route implements it.
type Remote interface {
	// Sizes returns the [Partition.Sizes] of partitions, in their order. Those whose primary does not answer have none.
	Sizes(ctx context.Context, parts []Key) [][]segment.Info
	// CheckRetention asks the primaries of partitions to call [Partition.Recheck].
	CheckRetention(ctx context.Context, parts []Key)
	// SealedEnd is [Partition.SealedEnd] on the primary.
	SealedEnd(ctx context.Context, part Key, segments uint32) (metadata.SealedEnd, error)
	// FlushQuorum returns when a quorum has flushed what a partition that this node leads has committed.
	FlushQuorum(ctx context.Context, part *Partition) error
}

// SetRemote connects the store with the other nodes. Until then, partitions without a local replica count as unreachable.
func (s *Store) SetRemote(r Remote) { s.retention.remote.Store(&r) }

func (s *Store) remote() Remote {
	if r := s.retention.remote.Load(); r != nil {
		return *r
	}
	return nil
}
