package apijson

import "github.com/whippetmq/whippet/wire"

// KafkaTopic is a topic by its Kafka name.
type KafkaTopic struct {
	Name              string `json:"name"`
	StreamID          uint32 `json:"stream_id"`
	Stream            string `json:"stream"`
	TopicID           uint32 `json:"topic_id"`
	Topic             string `json:"topic"`
	PartitionsCount   uint32 `json:"partitions_count"`
	ReplicationFactor uint32 `json:"replication_factor"`

	Mirror *TopicMirror `json:"mirror,omitempty"`
}

// KafkaTopicOf converts a topic.
func KafkaTopicOf(t *wire.KafkaTopic) KafkaTopic {
	return KafkaTopic{
		t.Name, t.StreamID, t.Stream, t.TopicID, t.Topic, t.PartitionsCount, t.ReplicationFactor, TopicMirrorOf(t.Mirror, t.MirrorState),
	}
}

// KafkaTopicsOf converts a list of topics.
func KafkaTopicsOf(list *wire.KafkaTopics) []KafkaTopic { return each(list.Topics, KafkaTopicOf) }

// KafkaTopicDetails is a topic with its configs and partitions.
type KafkaTopicDetails struct {
	KafkaTopic

	ID         string           `json:"id"`
	Configs    []KafkaConfig    `json:"configs"`
	Partitions []KafkaPartition `json:"partitions"`
}

// KafkaTopicDetailsOf converts a topic.
func KafkaTopicDetailsOf(t *wire.KafkaTopic) KafkaTopicDetails {
	return KafkaTopicDetails{KafkaTopicOf(t), t.ID, KafkaConfigsOf(t), each(t.Partitions, kafkaPartitionOf)}
}

// KafkaConfig is a topic config. Its source is "topic" or "default".
type KafkaConfig struct {
	Name        string `json:"name"`
	Value       string `json:"value"`
	Default     string `json:"default"`
	Source      string `json:"source"`
	Effective   bool   `json:"effective"`
	Type        string `json:"type"`
	Description string `json:"description"`
}

// KafkaConfigsOf converts the configs of a topic.
func KafkaConfigsOf(t *wire.KafkaTopic) []KafkaConfig {
	return each(t.Configs, func(c *wire.KafkaConfig) KafkaConfig {
		source := "default"
		if c.Explicit {
			source = "topic"
		}
		return KafkaConfig{c.Name, c.Value, c.Default, source, c.Effective, c.Type, c.Description}
	})
}

// KafkaPartition is a partition with its replicas, by broker ID. nil is none or unknown.
type KafkaPartition struct {
	ID        uint32   `json:"id"`
	Leader    *uint32  `json:"leader"`
	Replicas  []uint32 `json:"replicas"`
	InSync    []uint32 `json:"in_sync_replicas"`
	Offline   []uint32 `json:"offline_replicas"`
	Start     *uint64  `json:"start_offset"`
	End       *uint64  `json:"end_offset"`
	Bytes     *uint64  `json:"bytes"`
	FileBytes *uint64  `json:"file_bytes"`
}

func kafkaPartitionOf(p *wire.KafkaPartition) KafkaPartition {
	list := func(ids []uint32) []uint32 { return append([]uint32{}, ids...) }
	v := KafkaPartition{ID: p.ID, Replicas: list(p.Replicas), InSync: list(p.InSync), Offline: list(p.Offline)}
	if p.Leader != wire.NoNode {
		v.Leader = &p.Leader
	}
	if p.Known {
		v.Start, v.End, v.Bytes = &p.Start, &p.End, &p.Bytes
	}
	if p.FileBytes > 0 {
		v.FileBytes = &p.FileBytes
	}
	return v
}

// LogStart is where a partition starts after records were deleted.
type LogStart struct {
	PartitionID uint32 `json:"partition_id"`
	Start       uint64 `json:"start_offset"`
}
