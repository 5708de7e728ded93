package admin

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
)

// FreeBytes returns the free disk space of each node that answers, by replica ID. A full disk has one byte, since 0 means unknown.
func (s *Service) FreeBytes(ctx context.Context) map[uint8]uint64 {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	free := map[uint8]uint64{}
	for node, f := range metricsCall.All(ctx, s.cfg.Router, route.None{}) {
		if f.Disk != 0 {
			free[uint8(node-1)] = max(1, f.DiskFree)
		}
	}
	return free
}

// GroupSizes returns the local size of each partition whose statistics are known. An empty one has one byte, since 0 means unknown.
// Coordinators count as empty: they keep only the latest offsets.
func (s *Service) GroupSizes(ctx context.Context) map[group.ID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait) // a partition that cannot answer must not use up the caller's time
	defer cancel()
	cat := s.cfg.Metadata.Catalog()
	s.cfg.Router.RefreshStats(ctx, cat.Topics(), time.Second)
	sizes := make(map[group.ID]uint64, cat.PartitionCount())
	for t, mp := range cat.Partitions() {
		if stats, err := s.partition(t, mp).Stats(); err == nil {
			sizes[mp.Group()] = max(1, stats.LocalBytes())
		}
	}
	for _, mp := range cat.Coordinators() {
		sizes[mp.Group()] = 1
	}
	return sizes
}
