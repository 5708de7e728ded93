package broker

import "github.com/whippetmq/whippet/internal/node/store"

// CompactionStats returns the totals of this node's compaction passes.
func (b *Broker) CompactionStats() store.CompactionStats { return b.cfg.Store.CompactionStats() }
