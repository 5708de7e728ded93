package http

import (
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// topicPolicy is what a list shows of a topic's settings. A limit is absent if it is unlimited, or if the topic ignores it.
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
	limits := t.Retention()
	return &topicPolicy{
		ReplicationFactor: who.Catalog.ReplicationFactor(t), Cleanup: t.Kafka.CleanupPolicy(),
		Age: finite(limits.Expiry), PartitionSize: finite(limits.PartitionSize), TopicSize: finite(limits.TopicSize),
	}
}

func finite(limit uint64) *uint64 {
	if limit == wire.Unlimited {
		return nil
	}
	return new(limit)
}
