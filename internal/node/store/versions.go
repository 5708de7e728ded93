package store

import (
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// supports reports whether all nodes can apply a batch.
func (s *Store) supports(batch wire.Batch) bool {
	if record.IsMarker(batch) || record.IsSparse(batch) || partition.Exported(batch).Hidden() > 0 {
		return s.Catalog().Supports(metadata.Transactions)
	}
	if record.IsKept(batch) {
		return s.Catalog().Supports(metadata.CompactedTopics)
	}
	if compressed.Is(batch) {
		return s.Catalog().Supports(metadata.CompressedBatches)
	}
	if record.IsPacked(batch) {
		return s.Catalog().Supports(metadata.PackedRecords)
	}
	_, _, idempotent := record.SequenceOf(batch)
	return !idempotent || s.Catalog().Supports(metadata.IdempotentProducers)
}

// supportsKind reports whether all nodes can apply offset writes for a kind of consumer.
func (s *Store) supportsKind(kind wire.ConsumerKind) bool {
	return kind != wire.ConsumerExternalGroup || s.Catalog().Supports(metadata.ExternalGroups)
}
