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
	// CheckRetention asks the primaries of partitions to call [Partition.CheckRetention].
	CheckRetention(ctx context.Context, parts []Key)
	// SealedEnd is [Partition.SealedEnd] on the primary.
	SealedEnd(ctx context.Context, part Key, segments uint32) (metadata.SealedEnd, error)
	// FlushQuorum returns when a quorum has flushed what a partition that this node leads has committed.
	FlushQuorum(ctx context.Context, part *Partition) error
	// DeliverMarkers sends a decision to its participants in the background, at least while it is [Decision.Current]. It does not block.
	DeliverMarkers(d Decision)
	// SendDeadLetters appends messages of a partition to the dead-letter topic of a subscription's queue. It returns their number, or 0
	// if the queue no longer has such a topic.
	SendDeadLetters(ctx context.Context, from Key, subscription uint64, letters []DeadLetter) (int, error)
}

// SetRemote connects the store with the other nodes. Until then, partitions without a local replica count as unreachable.
func (s *Store) SetRemote(r Remote) {
	s.retention.remote.Store(&r)
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.coordinators {
		signal(c.wake) // its markers may be due
	}
}

func (s *Store) remote() Remote {
	if r := s.retention.remote.Load(); r != nil {
		return *r
	}
	return nil
}
