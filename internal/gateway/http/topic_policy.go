package http

import (
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// topicPolicy is what a list shows of a topic's settings. A limit is absent if it is unlimited, or if the cleanup policy ignores it.
type topicPolicy struct {
	ReplicationFactor int     `json:"replication_factor"`
	Cleanup           string  `json:"cleanup"`
	Age               *uint64 `json:"max_age,omitempty"` // microseconds
	PartitionSize     *uint64 `json:"max_partition_size,omitempty"`
	TopicSize         *uint64 `json:"max_topic_size,omitempty"`
}

// policyOf returns nil if the user may not describe the topic's configs, or if the topic has been deleted.
func policyOf(who *broker.Access, stream, topic uint32) *topicPolicy {
	_, t := who.Catalog.Topic(wire.ID(stream), wire.ID(topic))
	if t == nil || !who.MayTopic(metadata.ActionDescribeConfigs, t) {
		return nil
	}
	p := &topicPolicy{ReplicationFactor: who.Catalog.ReplicationFactor(t), Cleanup: "delete"}
	if cleanup, set := t.Kafka.Setting(metadata.KafkaCleanupPolicy); set {
		p.Cleanup = cleanup
	}
	if t.Kafka.Deletes() {
		p.Age, p.PartitionSize, p.TopicSize = finite(t.Config.MessageExpiry), finite(t.Kafka.PartitionSizeLimit()), finite(t.Config.MaxTopicSize)
	}
	return p
}

func finite(limit uint64) *uint64 {
	if limit == wire.Unlimited {
		return nil
	}
	return new(limit)
}
