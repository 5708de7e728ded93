package nodewatch

import (
	"cmp"
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// WatchDisk samples the free space until ctx ends.
func (s *Service) WatchDisk(ctx context.Context) {
	var history diagnosis.Disk
	for clock.Sleep(ctx, diagnosis.DiskInterval) {
		if free, _, err := s.cfg.DiskSpace(); err == nil {
			history = history.With(time.Now(), free, s.topicSizes)
		} else {
			history = diagnosis.Disk{}
		}
		s.disk.Store(new(history))
	}
}

// topicSizes measures this node's replicas.
func (s *Service) topicSizes() map[uint64]uint64 {
	sizes := map[uint64]uint64{}
	for t, mp := range s.cfg.Metadata.Catalog().Partitions() {
		if part := s.cfg.Store.Local(store.KeyOf(t, mp)); part != nil && part.Running() {
			sizes[t.Created] += part.FileBytes()
		}
	}
	return sizes
}

func (s *Service) diskWarnings(v handler.Viewer, node string) []diagnosis.Finding {
	history := s.disk.Load()
	if history == nil {
		return nil
	}
	return history.Findings(node, func() map[uint64]diagnosis.StoredTopic {
		topics := map[uint64]diagnosis.StoredTopic{}
		for t := range v.Catalog.Topics() {
			topics[t.Created] = s.storedTopic(v, t)
		}
		return topics
	})
}

func (s *Service) storedTopic(v handler.Viewer, t *metadata.Topic) diagnosis.StoredTopic {
	keep := s.cfg.Upkeep.DiskLimits(t)
	stored := diagnosis.StoredTopic{MaxAge: keep.Age, Uploads: t.Tiering().Uploads()}
	for _, mp := range t.Partitions {
		if mp.Holds(handler.OwnReplica(s.cfg.Peers)) {
			stored.MaxBytes += float64(keep.PartitionBytes)
			stored.SegmentBytes += float64(cmp.Or(t.SealSize(), t.Config.SegmentSize))
		}
	}
	if limit := float64(keep.TopicBytes); limit > 0 && (stored.MaxBytes == 0 || limit < stored.MaxBytes) {
		stored.MaxBytes = limit
	}
	if v.MayTopic(metadata.ActionDescribeTopic, t) {
		stored.Topic = diagnosis.TopicOf(t)
	}
	return stored
}

// DiskSpace measures the file system of the data directory, as the warning about a filling disk does. It may block.
func (s *Service) DiskSpace() (free, total uint64, err error) { return s.cfg.DiskSpace() }
