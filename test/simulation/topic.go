package simulation

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// stream has the plan's topics. Its ID is 0, and a topic's ID is its index.
	stream = "main"
	// tombstoneLife is delete.retention.ms of compacted topics.
	tombstoneLife = 3 * time.Second
)

// topic is a topic of the plan or of its mirror at run time.
type topic struct {
	Topic
	id         int
	name       string
	streamID   int
	stream     string
	tiering    *Tiering // nil = it is never tiered
	partitions atomic.Uint32
	creations  atomic.Uint32 // counts the attempts to create the topic that have ended
}

func newTopic(id int, plan Topic) *topic {
	t := &topic{Topic: plan, id: id, name: fmt.Sprint("t", id), stream: stream}
	t.partitions.Store(uint32(plan.Partitions))
	return t
}

func (t *topic) kafkaName() string {
	if t.stream == registryStream {
		return t.name
	}
	return t.stream + "." + t.name
}

func (t *topic) mirrored() bool { return t.stream != stream && t.stream != registryStream }

func (t *topic) partition(id uint32) model.Partition { return model.Partition{Topic: t.name, ID: id} }

func (t *topic) anyPartition(rng *rand.Rand) uint32 { return rng.Uint32N(t.partitions.Load()) }

// config follows the plan, except where an operator has switched the durability since.
func (t *topic) config(nodes int, caching bool) client.TopicConfig {
	c := client.TopicConfig{Partitions: t.partitions.Load(), ReplicationFactor: uint32(min(t.Factor, nodes))}
	c.Persisted = t.Persisted && !caching
	c.WriteCaching = t.Caching && caching
	set := func(key, value string) { c.Options = c.Options.Set(key, wire.StringValue(value)) }
	if t.Persisted {
		set(wire.OptConsumerOffsetDurability, wire.DurabilityPersisted.String())
	}
	if t.Compressed {
		set(wire.OptCompressionType, "lz4")
	}
	if t.tiering != nil {
		for key, value := range t.tiering.configs() {
			set(key, value)
		}
	}
	switch t.Cleanup {
	case model.Compacted:
		c.Compacted = true
		set("max.compaction.lag.ms", "2000")
		set("delete.retention.ms", fmt.Sprint(tombstoneLife.Milliseconds()))
	case model.BySize:
		c.MaxSize = model.SizeLimit
	case model.ByAge:
		c.Expiry = cmp.Or(t.Expiry.duration(), 24*time.Hour)
	case model.KeepAll:
	}
	return c
}

// payload returns the content of the message with an ID.
func (t *topic) payload(id int) []byte {
	repeats := 1 + id%20
	if t.Cleanup == model.BySize {
		repeats = 2000
	}
	return bytes.Repeat(fmt.Appendf(nil, "%08d", id), repeats)
}

// largePayload is the content of the few messages that need a considerable part of a small memory budget.
func largePayload(id int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", id), 64<<10) }

// identify returns the ID of a message with this payload, or -1.
func (t *topic) identify(payload []byte) int {
	id, err := strconv.Atoi(string(payload[:min(8, len(payload))]))
	if err != nil || id < 0 || !bytes.Equal(payload, t.payload(id)) && !bytes.Equal(payload, largePayload(id)) {
		return -1
	}
	return id
}

// partitions returns all partitions that the plan's topics are known to have.
func (w *world) partitions() []model.Partition { return partitionsOf(w.topics) }

// mirrorPartitions returns the partitions of the source, which the cluster may not have yet.
func (w *world) mirrorPartitions() []model.Partition {
	return partitionsOf(w.allTopics()[len(w.ownTopics()):])
}

// ownTopics returns the topics that the operator or the schema registry has created.
func (w *world) ownTopics() []*topic {
	own := append(slices.Clip(w.topics), w.deadLetterTopics...)
	if w.registry != nil {
		return append(own, w.registry.topic)
	}
	return own
}

// allTopics returns ownTopics, followed by those of the mirror.
func (w *world) allTopics() []*topic {
	if w.mirror == nil {
		return w.ownTopics()
	}
	return slices.Concat(w.ownTopics(), w.mirror.topics)
}

// topicAt resolves the index in a step or workload.
func (w *world) topicAt(index int, mirrored bool) *topic {
	if mirrored {
		return w.mirror.topics[index%len(w.mirror.topics)]
	}
	return w.topics[index%len(w.topics)]
}

func partitionsOf(topics []*topic) (all []model.Partition) {
	for _, t := range topics {
		for id := range t.partitions.Load() {
			all = append(all, t.partition(id))
		}
	}
	return all
}

// topic returns nil for a name that is not of the plan.
func (w *world) topic(name string) *topic {
	for _, t := range w.allTopics() {
		if t.name == name {
			return t
		}
	}
	return nil
}
