package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Samples for the console's history. They are taken all the time, so they read no log and wake no replica.

// nodeStates describes the nodes of an order.
func (b *Broker) nodeStates(order cluster.Order) []wire.NodeState {
	peers, leader := b.cfg.Peers, b.meta.Leadership().Leader
	nodes, starts := make([]wire.NodeState, len(order)), b.cfg.Start().Counter
	for i, id := range order {
		nodes[i] = wire.NodeState{Name: peers.Name(id), Role: wire.RoleFollower, Reachable: true, StartCounter: starts}
		if id != peers.Self() {
			nodes[i].Reachable, nodes[i].StartCounter = peers.Alive(id), peers.Starts(id)
		}
		if id == leader {
			nodes[i].Role = wire.RoleLeader
		}
	}
	return nodes
}

// SampleTraffic returns the message counters and send latencies of all nodes. Its cost does not depend on the number of partitions.
func (b *Broker) SampleTraffic(ctx context.Context) []wire.NodeActivity {
	code := cluster.CodeTraffic
	if !b.cfg.Metadata.Catalog().Supports(metadata.TrafficSamples) {
		code = cluster.CodeMetrics
	}
	return b.collectMetrics(ctx, cluster.Positions(b.cfg.Peers), code, b.ownTraffic)
}

// TopicLag is the lag of all consumer groups of a topic.
type TopicLag struct {
	Topic    uint64 // metadata.Topic.Created, which a later topic with the same id does not share
	Messages uint64
	Unknown  bool // a partition is not running or has no primary, or a coordinator cannot be reached
}

// SampleLag returns the topics whose lag is unknown or not zero, according to the partitions' statistics. visited measures the work: it
// counts the topics, and the partitions of each group.
func (b *Broker) SampleLag() (lags []TopicLag, visited int) {
	order := cluster.Positions(b.cfg.Peers)
	kafka, kafkaErr := b.sampleKafkaOffsets(b.ctx)
	var consumed []*metadata.Topic
	for t := range b.cfg.Metadata.Catalog().Topics() {
		offsets := len(t.Groups())*len(t.Partitions) + len(kafka.in(t))
		switch visited += 1 + offsets; {
		case kafkaErr != nil:
			lags = append(lags, TopicLag{Topic: t.Created, Unknown: true})
		case offsets > 0:
			consumed = append(consumed, t)
		}
	}
	b.RefreshStats(b.ctx, slices.Values(consumed))
	for _, t := range consumed {
		a := b.activity(t, true, order, kafka.in(t))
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
