package admin

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Samples for the console's history. They are taken all the time, so they read no log and wake no replica.

// SampleTraffic returns the message counters and send latencies of all nodes. Its cost does not depend on the number of partitions.
func (s *Service) SampleTraffic(ctx context.Context) []wire.NodeActivity {
	call := trafficCall
	if !s.cfg.Metadata.Catalog().Supports(metadata.TrafficSamples) {
		call = metricsCall
	}
	return s.collectMetrics(ctx, cluster.Positions(s.cfg.Peers), call)
}

// TopicLag is the lag of all consumer groups of a topic.
type TopicLag struct {
	Topic    uint64 // metadata.Topic.Created, which a later topic with the same id does not share
	Messages uint64
	Unknown  bool // a partition is not running or has no primary, or a coordinator cannot be reached
}

// SampleLag returns the topics whose lag is unknown or not zero, according to the partitions' statistics. visited measures the work: it
// counts the topics, and the partitions of each group.
func (s *Service) SampleLag() (lags []TopicLag, visited int) {
	order := cluster.Positions(s.cfg.Peers)
	kafka, kafkaErr := s.sampleKafkaOffsets(context.Background())
	var consumed []*metadata.Topic
	for t := range s.cfg.Metadata.Catalog().Topics() {
		offsets := len(t.Groups())*len(t.Partitions) + len(kafka.in(t))
		switch visited += 1 + offsets; {
		case kafkaErr != nil:
			lags = append(lags, TopicLag{Topic: t.Created, Unknown: true})
		case offsets > 0:
			consumed = append(consumed, t)
		}
	}
	s.refreshStats(context.Background(), slices.Values(consumed))
	for _, t := range consumed {
		a := s.activity(t, true, order, kafka.in(t))
		l := TopicLag{Topic: t.Created, Unknown: !a.Readable || slices.Contains(a.Primaries, wire.NoNode)}
		for _, g := range a.Groups {
			l.Messages += g.Behind
		}
		if l.Unknown || l.Messages > 0 {
			lags = append(lags, l)
		}
	}
	return lags, visited
}
