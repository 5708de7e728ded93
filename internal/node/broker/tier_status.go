package broker

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// hiddenCause replaces an upload error, which may name the bucket, its endpoint or an access key id.
const hiddenCause = "no upload progress; viewing the cause requires read_servers"

// getTieredTopics answers 9081.
func getTieredTopics(c *Conn, bound *binding, _ *wire.GetTieredTopics) (wire.Reply, error) {
	a := c.caller(bound.user)
	var topics []*metadata.Topic
	for t := range a.cat.Topics() {
		if t.Tiered() && a.mayTopic(metadata.ActionDescribeTopic, t) {
			topics = append(topics, t)
		}
	}
	list := describeTiers(a, topics...)
	for i := range list {
		list[i].Partitions = nil
	}
	return &wire.TieredTopics{Topics: list}, nil
}

// getTieredTopic answers 9082.
func getTieredTopic(c *Conn, bound *binding, q *wire.GetTieredTopic) (wire.Reply, error) {
	if _, err := c.accessWith(metadata.TieredStorage); err != nil {
		return nil, err
	}
	a := c.caller(bound.user)
	t, err := a.topic(metadata.ActionDescribeTopic, q.Stream, q.Topic)
	if err != nil {
		return nil, err
	}
	return &describeTiers(a, t)[0], nil
}

// describeTiers asks the primaries of the topics' partitions.
func describeTiers(a caller, topics ...*metadata.Topic) []wire.TieredTopic {
	statuses := a.c.b.cfg.Router.TierStatus(a.c.ctx, topics...)
	if !a.may(metadata.ActionReadServers, metadata.ClusterResource()) {
		for _, s := range statuses {
			if s != nil && s.Error != "" {
				s.Error = hiddenCause
			}
		}
	}
	list := make([]wire.TieredTopic, len(topics))
	for i, t := range topics {
		list[i], statuses = sumTiers(a.cat, t, statuses), statuses[len(t.Partitions):]
	}
	return list
}

// sumTiers describes a topic from the statuses of its partitions, of which the unknown ones are nil.
func sumTiers(cat *metadata.Catalog, t *metadata.Topic, statuses []*store.TierStatus) wire.TieredTopic {
	out := wire.TieredTopic{
		StreamID: t.Stream, TopicID: t.ID, Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, KafkaName: t.Kafka.Name,
		Enabled: t.Tiered(), Paused: t.Tiering().CopyDisabled, PartitionsCount: uint32(len(t.Partitions)),
	}
	for i, mp := range t.Partitions {
		p := tieredPartition(mp.ID, statuses[i])
		out.Partitions = append(out.Partitions, p)
		out.Add(p.TierUsage)
		if !p.Known {
			out.Unavailable++
		} else if p.Error != "" && out.Error == "" {
			out.Error = fmt.Sprintf("partition %d: %s", p.ID, p.Error)
		}
	}
	return out
}

func tieredPartition(id uint32, s *store.TierStatus) wire.TieredPartition {
	if s == nil {
		return wire.TieredPartition{ID: id}
	}
	return wire.TieredPartition{
		ID: id, Known: true, Start: s.Start, LocalStart: s.LocalStart, UploadedEnd: s.UploadedEnd, End: s.Next, Error: s.Error,
		TierUsage: wire.TierUsage{
			LocalBytes: s.LocalBytes, RemoteBytes: s.RemoteBytes, Objects: s.Objects,
			PendingBytes: s.PendingBytes, PendingAge: uint64(s.PendingAge.Microseconds()),
		},
	}
}

// TierMetrics are a node's metrics of tiered storage.
type TierMetrics struct {
	Topics   []wire.TieredTopic // sums over the partitions that the node leads
	Requests []tier.RequestStats
	Cache    tier.CacheStats
	Store    keeper.Status
}

// TierMetrics does no I/O. It returns nil if the node has no object store.
func (b *Broker) TierMetrics() *TierMetrics {
	bucket, cat := b.cfg.Store.Bucket(), b.cfg.Metadata.Catalog()
	if bucket == nil {
		return nil
	}
	m := &TierMetrics{Requests: bucket.Requests(), Cache: b.cfg.Store.TierCacheStats(), Store: b.keeper.LocalStatus()}
	for t := range cat.Topics() {
		if !t.Tiered() {
			continue
		}
		if sum := sumTiers(cat, t, ledTierStatuses(b.cfg.Store, t)); sum.Unavailable < sum.PartitionsCount {
			m.Topics = append(m.Topics, sum)
		}
	}
	return m
}

// ledTierStatuses has nil for the partitions that this node does not lead.
func ledTierStatuses(s *store.Store, t *metadata.Topic) []*store.TierStatus {
	statuses := make([]*store.TierStatus, len(t.Partitions))
	for i, mp := range t.Partitions {
		if part := s.Local(store.KeyOf(t, mp)); part != nil && part.Running() {
			if status, leads := part.TierStatus(); leads {
				statuses[i] = &status
			}
		}
	}
	return statuses
}
