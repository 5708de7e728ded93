package queueadmin

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// QueueMetrics describes a queue in those partitions of a topic that this node leads.
type QueueMetrics struct {
	Stream, Topic, Name string
	wire.QueueCounts
	// FullPartitions counts the partitions that deliver no new messages, because too many are unfinished.
	FullPartitions int
}

// QueueMetrics returns the state of every queue on this node, and the totals of their events since its start.
func (s *Service) QueueMetrics() (queues []QueueMetrics, events share.Counters) {
	ctx, cancel := context.WithTimeout(context.Background(), store.SyncWait)
	defer cancel()
	cat, indexes := s.cfg.Metadata.Catalog(), map[QueueMetrics]int{}
	for _, q := range s.cfg.Queues.Led() {
		t, _, exists := q.Key().Find(cat)
		status := q.Status(ctx)
		if !exists || status.Unavailable {
			continue
		}
		key := QueueMetrics{Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, Name: q.Name()}
		if _, known := indexes[key]; !known {
			indexes[key], queues = len(queues), append(queues, key)
		}
		m := &queues[indexes[key]]
		if m.Add(status.QueueCounts); status.WindowFull {
			m.FullPartitions++
		}
	}
	return queues, s.cfg.Queues.Counters()
}
