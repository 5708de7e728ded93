package metadata

import "crypto/sha256"

// KafkaClusterID identifies the cluster to Kafka clients. It derives from the ticket key, so it is fixed at the bootstrap and survives a
// change of the cluster's name or nodes.
func (c *Catalog) KafkaClusterID() [16]byte {
	sum := sha256.Sum256(append([]byte("whippet Kafka cluster id "), c.ticketKey[:]...))
	return [16]byte(sum[:16])
}

// KafkaTopicID returns the id of a topic. It changes when the topic is purged or loses partitions: both restart offsets, which Kafka
// clients expect only of a new topic.
//
// It also depends on the Kafka name, because clients fetch by id and commit by name, and assume that an id never has another name. Undoing
// a rename restores the id, so that mirrors of the topic can resume.
func (c *Catalog) KafkaTopicID(t *Topic) [16]byte {
	cluster := c.KafkaClusterID()
	identity := le.AppendUint64(le.AppendUint64(cluster[:], t.Created), t.OffsetsRestarted())
	if t.Kafka.originalName != "" && t.Kafka.originalName != t.Kafka.Name {
		identity = append(identity, t.Kafka.Name...)
	}
	sum := sha256.Sum256(identity)
	return [16]byte(sum[:16])
}

// OffsetsRestarted returns the log index at which offsets of the topic last restarted, or 0.
func (t *Topic) OffsetsRestarted() uint64 { return max(t.Purged, t.Kafka.shrunk) }

// KafkaTopicByID finds a topic by its current [Catalog.KafkaTopicID]; nil when there is none.
func (c *Catalog) KafkaTopicByID(id [16]byte) *Topic {
	ref := c.kafkaIDs.get(string(id[:]))
	if ref == nil {
		return nil
	}
	return c.streams.get(ref.stream).topics.get(ref.topic)
}

// indexKafkaIDs updates the index by id of a catalog that is not published yet, and has the index of since. That may be nil.
func (c *Catalog) indexKafkaIDs(since *Catalog) {
	for before, after := range c.ChangedTopics(since) {
		if before != nil && after != nil && before.Created == after.Created && before.OffsetsRestarted() == after.OffsetsRestarted() &&
			before.Kafka.Name == after.Kafka.Name {
			continue
		}
		if before != nil {
			id := since.KafkaTopicID(before)
			c.kafkaIDs = c.kafkaIDs.remove(string(id[:]))
		}
		if after != nil {
			id := c.KafkaTopicID(after)
			c.kafkaIDs = c.kafkaIDs.set(string(id[:]), &topicRef{after.Stream, after.ID})
		}
	}
}
