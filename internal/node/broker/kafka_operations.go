package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// SearchRecordTime is [store.Partition.SearchRecordTime].
func (p KafkaPartition) SearchRecordTime(ctx context.Context, timestamp int64, level store.Isolation) (store.ListedOffset, error) {
	local := p.part.Local()
	if local == nil {
		return store.ListedOffset{}, wire.ErrTransientNotAccepted
	}
	return local.SearchRecordTime(ctx, p.Topic, timestamp, level, p.c.budget)
}

// LogDir describes the node's data directory. The sizes of its disk are -1 if they are unknown.
func (b *Broker) LogDir() (path string, total, free int64) {
	usable, all, err := vfs.OS().Free(b.cfg.DataDir)
	if err != nil {
		return b.cfg.DataDir, -1, -1
	}
	return b.cfg.DataDir, int64(all), int64(usable)
}

// LogSize returns the size of this node's replica of a partition; ok is false if none is running.
func (b *Broker) LogSize(t *metadata.Topic, mp metadata.Partition) (size uint64, ok bool) {
	if part := b.cfg.Store.Partition(t, mp); part != nil {
		return part.LogSize()
	}
	return 0, false
}
