package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// The requests in this file serve live monitoring. They arrive every few seconds, so they must be cheap: nothing here reads a log, and the
// statistics of partitions on other nodes are cached.

// nodeActivity answers 9008.
func (c *Conn) nodeActivity(bound *binding, _ *wire.GetNodeActivity) (wire.Reply, error) {
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	order := cluster.Positions(c.b.cfg.Peers)
	nodes := c.b.collectMetrics(c.ctx, order, cluster.CodeMetrics, c.b.localMetrics)
	return &wire.NodeActivities{Answering: order.Of(c.b.cfg.Peers.Self()), Nodes: nodes}, nil
}

// collectMetrics calls own on this node, and sends code to the others. A node that does not respond has no metrics.
func (b *Broker) collectMetrics(
	ctx context.Context, order cluster.Order, code wire.Code, own func() *wire.NodeFigures,
) []wire.NodeActivity {
	out := make([]wire.NodeActivity, len(order))
	for i, st := range b.nodeStates(order) {
		out[i].NodeState = st
	}
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	wait := b.cfg.Router.Broadcast(ctx, cluster.Request{Code: code}, func(node uint64, payload []byte) {
		var f wire.NodeFigures
		if at := order.Of(node); at != wire.NoNode && f.Decode(payload) == nil { // an older node does not know them
			out[at].Figures = &f
		}
	})
	out[order.Of(b.cfg.Peers.Self())].Figures = own()
	wait()
	return out
}

// ownTraffic returns only the message counters and send latencies of this node.
func (b *Broker) ownTraffic() *wire.NodeFigures {
	received, delivered := b.meters.received.sum(), b.meters.delivered.sum()
	f := &wire.NodeFigures{
		ReceivedMessages: received.Messages, ReceivedBytes: received.Bytes,
		DeliveredMessages: delivered.Messages, DeliveredBytes: delivered.Bytes,
	}
	if i, known := slices.BinarySearch(b.meters.codes, wire.CodeSendMessages); known {
		took := b.meters.took[i].Read()
		produced := b.KafkaLatency(kafkaProduceAPI).Read()
		for k, n := range produced.Buckets {
			took.Buckets[k] += n
		}
		f.Sends = append(took.Buckets[:], took.Count+produced.Count)
	}
	return f
}

// localMetrics adds this node's resource usage to its traffic.
func (b *Broker) localMetrics() *wire.NodeFigures {
	f, replicas := b.ownTraffic(), b.cfg.Store.Metrics()
	f.Primaries, f.DiskFull = uint32(replicas.Leads), replicas.DiskFull
	f.CPU, f.Memory = uint64(ownCPU()*1e6), kib(fields("/proc/self/status")["VmRSS"])
	f.DiskFree, f.Disk, _ = vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	for _, c := range b.connections() {
		if c.Bound() {
			f.Sessions++
		}
	}
	return f
}

// topicActivity answers 9009.
func (c *Conn) topicActivity(bound *binding, _ *wire.GetTopicActivity) (wire.Reply, error) {
	out := &wire.TopicActivities{}
	who, order := c.caller(bound.user), cluster.Positions(c.b.cfg.Peers)
	cat := who.cat
	kafka, kafkaErr := c.b.sampleKafkaOffsets(c.ctx)
	c.b.RefreshStats(c.ctx, cat.Topics())
	for s := range cat.Streams() {
		a := wire.StreamActivity{ID: s.ID, Name: s.Name}
		for t := range s.Topics() {
			if who.mayTopic(metadata.ActionRoute, t) {
				topic := c.b.activity(t, who.mayTopic(metadata.ActionDescribeTopic, t), order, kafka.in(t))
				topic.LagUnknown = kafkaErr != nil
				a.Topics = append(a.Topics, topic)
			}
		}
		if len(a.Topics) > 0 || who.may(metadata.Action{Rule: metadata.RuleReadTopics}, metadata.StreamResource(s)) {
			out.Streams = append(out.Streams, a)
		}
	}
	return out, nil
}

// kafkaOffsets are the offsets of Kafka groups by stream id and topic id, sorted by group.
type kafkaOffsets map[[2]uint32][]store.KafkaOffset

func (k kafkaOffsets) in(t *metadata.Topic) []store.KafkaOffset { return k[[2]uint32{t.Stream, t.ID}] }

// sampleKafkaOffsets returns an error with the offsets of the other coordinators if one cannot be reached.
func (b *Broker) sampleKafkaOffsets(ctx context.Context) (kafkaOffsets, error) {
	offsets, err := b.cfg.Router.SampleKafkaOffsets(ctx)
	byTopic := kafkaOffsets{}
	for _, o := range offsets {
		key := [2]uint32{o.Partition.Stream, o.Partition.Topic}
		byTopic[key] = append(byTopic[key], o)
	}
	return byTopic, err
}

func (b *Broker) activity(t *metadata.Topic, readable bool, order cluster.Order, kafka []store.KafkaOffset) wire.TopicActivity {
	a := wire.TopicActivity{ID: t.ID, Name: t.Name, Primaries: make([]uint32, len(t.Partitions)), Readable: readable}
	groups := t.Groups()
	if readable {
		for _, g := range groups {
			a.Groups = append(a.Groups, wire.GroupActivity{Name: g.Name})
		}
	}
	stats := map[store.Key]partition.Stats{} // only for Kafka groups
	for i, mp := range t.Partitions {
		part := b.partition(t, mp)
		a.Primaries[i] = order.Of(part.Leader().Leader)
		if !a.Readable {
			continue
		}
		st, err := part.Stats()
		if err != nil { // a sum without this partition would be too low
			a = wire.TopicActivity{ID: a.ID, Name: a.Name, Primaries: a.Primaries}
			continue
		}
		a.Messages += st.Messages
		a.Bytes += st.Bytes
		a.Appended += st.NextOffset
		for k := range a.Groups {
			a.Groups[k].Behind += st.GroupLag(groups[k].ID)
		}
		if len(kafka) > 0 {
			stats[part.Key] = st.Stats
		}
	}
	if !a.Readable {
		return a
	}
	for i, o := range kafka {
		if i == 0 || o.Lag.Name != kafka[i-1].Lag.Name {
			a.Groups = append(a.Groups, wire.GroupActivity{Name: o.Lag.Name})
		}
		a.Groups[len(a.Groups)-1].Behind += store.KafkaGroupLag(o.Lag, stats[o.Partition])
	}
	return a
}
