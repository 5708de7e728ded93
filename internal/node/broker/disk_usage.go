package broker

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// FreeBytes returns the free disk space of each node that answers, by replica ID. A full disk has one byte, since 0 means unknown.
func (b *Broker) FreeBytes(ctx context.Context) map[uint8]uint64 {
	var mu sync.Mutex
	free := map[uint8]uint64{}
	record := func(node, available, capacity uint64) {
		mu.Lock()
		defer mu.Unlock()
		if capacity != 0 {
			free[uint8(node-1)] = max(1, available)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	wait := b.cfg.Router.Broadcast(ctx, cluster.Request{Code: cluster.CodeMetrics}, func(node uint64, payload []byte) {
		if f := new(wire.NodeFigures); f.Decode(payload) == nil {
			record(node, f.DiskFree, f.Disk)
		}
	})
	available, capacity, _ := vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	record(b.cfg.Peers.Self(), available, capacity)
	wait()
	return free
}

// GroupSizes returns the local size of each partition whose statistics are known. An empty one has one byte, since 0 means unknown.
// Coordinators count as empty: they keep only the latest offsets.
func (b *Broker) GroupSizes(ctx context.Context) map[group.ID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait) // a partition that cannot answer must not use up the caller's time
	defer cancel()
	cat := b.cfg.Metadata.Catalog()
	b.cfg.Router.RefreshStats(ctx, cat.Topics(), time.Second)
	sizes := make(map[group.ID]uint64, cat.PartitionCount())
	for t, mp := range cat.Partitions() {
		if stats, err := b.partition(t, mp).Stats(); err == nil {
			sizes[mp.Group()] = max(1, stats.LocalBytes())
		}
	}
	for _, mp := range cat.Coordinators() {
		sizes[mp.Group()] = 1
	}
	return sizes
}
