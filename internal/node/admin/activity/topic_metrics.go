package activity

import (
	"sync"

	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// TopicMetrics describes a topic on this node.
type TopicMetrics struct {
	Stream, Topic string
	TopicTraffic

	Bytes     uint64 // of the partitions that this node leads, in both tiers
	DiskBytes uint64 // of all replicas on this node, without what is offloaded
}

// TopicTraffic is what the clients of this node have produced and consumed since its start.
type TopicTraffic struct{ Received, Delivered broker.Traffic }

// topicTotals has the traffic of each topic by its Created. The partitions count it, and a scrape moves their counts here, so a total does
// not fall when a partition is deleted.
type topicTotals struct {
	mu      sync.Mutex
	byTopic map[uint64]TopicTraffic
}

// TopicMetrics returns every topic that has a replica on this node, or has had traffic through it.
func (s *Service) TopicMetrics() (topics []TopicMetrics) {
	s.traffic.mu.Lock()
	defer s.traffic.mu.Unlock()
	cat := s.cfg.Metadata.Catalog()
	totals := make(map[uint64]TopicTraffic, len(s.traffic.byTopic))
	for t := range cat.Topics() {
		m := TopicMetrics{Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, TopicTraffic: s.traffic.byTopic[t.Created]}
		stored := s.addPartitions(&m, t)
		if stored || m.TopicTraffic != (TopicTraffic{}) {
			totals[t.Created] = m.TopicTraffic
			topics = append(topics, m)
		}
	}
	s.traffic.byTopic = totals
	return topics
}

// addPartitions adds their sizes and their new traffic to m, and reports whether this node has a replica of one.
func (s *Service) addPartitions(m *TopicMetrics, t *metadata.Topic) (stored bool) {
	for _, mp := range t.Partitions {
		part := s.cfg.Router.Partition(store.KeyOf(t, mp))
		takeTraffic(&m.Received, &part.Received)
		takeTraffic(&m.Delivered, &part.Delivered)
		local := part.Local()
		if local == nil || !local.Running() {
			continue
		}
		stored = true
		bytes := local.Stats().Bytes
		m.DiskBytes += bytes - min(bytes, local.OffloadedBytes())
		if local.Leadership().Elected {
			m.Bytes += bytes
		}
	}
	return stored
}

func takeTraffic(total *broker.Traffic, from *metrics.Traffic) {
	messages, bytes := from.Take()
	total.Messages += messages
	total.Bytes += bytes
}
