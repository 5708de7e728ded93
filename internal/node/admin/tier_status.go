package admin

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// hiddenCause replaces an upload error, which may name the bucket, its endpoint or an access key id.
const hiddenCause = "no upload progress; viewing the cause requires read_servers"

func (s *Service) getTieredTopics(ctx context.Context, a *broker.Access, _ *wire.GetTieredTopics) (wire.Reply, error) {
	var topics []*metadata.Topic
	for t := range a.Catalog.Topics() {
		if t.Tiered() && a.MayTopic(metadata.ActionDescribeTopic, t) {
			topics = append(topics, t)
		}
	}
	list := s.describeTiers(ctx, a, topics...)
	for i := range list {
		list[i].Partitions = nil
	}
	return &wire.TieredTopics{Topics: list}, nil
}

func (s *Service) getTieredTopic(ctx context.Context, a *broker.Access, q *wire.GetTieredTopic) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, q.Stream, q.Topic)
	if err != nil {
		return nil, err
	}
	return &s.describeTiers(ctx, a, t)[0], nil
}

// describeTiers asks the primaries of the topics' partitions.
func (s *Service) describeTiers(ctx context.Context, a *broker.Access, topics ...*metadata.Topic) []wire.TieredTopic {
	var keys []store.Key
	for _, t := range topics {
		keys = append(keys, store.KeysOf(t)...)
	}
	statuses := s.cfg.Keeper.PartitionStatuses(ctx, keys...)
	if !a.May(metadata.ActionReadServers, metadata.ClusterResource()) {
		for _, status := range statuses {
			if status != nil && status.Error != "" {
				status.Error = hiddenCause
			}
		}
	}
	list := make([]wire.TieredTopic, len(topics))
	for i, t := range topics {
		list[i], statuses = sumTiers(a.Catalog, t, statuses), statuses[len(t.Partitions):]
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
func (s *Service) TierMetrics() *TierMetrics {
	bucket, cat := s.cfg.Store.Bucket(), s.cfg.Metadata.Catalog()
	if bucket == nil {
		return nil
	}
	m := &TierMetrics{Requests: bucket.Requests(), Cache: s.cfg.Store.TierCacheStats(), Store: s.cfg.Keeper.LocalStatus()}
	for t := range cat.Topics() {
		if !t.Tiered() {
			continue
		}
		if sum := sumTiers(cat, t, ledTierStatuses(s.cfg.Store, t)); sum.Unavailable < sum.PartitionsCount {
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
