package topicconfig

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Cluster is what configs depend on besides their topic.
type Cluster struct {
	// Factor is the topic's replication factor.
	Factor int
	// MaxBatch is the node's limit for a batch of a Kafka producer.
	MaxBatch int
	// Supports is [metadata.Catalog.Supports].
	Supports func(metadata.Feature) bool
	// Inherited has the node's defaults for new topics. A deleted config reverts to its value here, if it has one.
	Inherited map[string]string
	// WriteCaching is [metadata.Machine.DefaultWriteCaching].
	WriteCaching bool
}

// Entry is a config of a topic.
type Entry struct {
	Name, Value string
	// Default is the value that it has after a deletion.
	Default string
	// Explicit reports whether it was set for the topic, through any protocol.
	Explicit bool
	// Effective is false if the value is stored and reported, but changes nothing. Doc then says why.
	Effective bool
	Type      Type
	Doc       string
	// BrokerName is the broker config that holds the default in Kafka, or empty.
	BrokerName string
}

// Describe returns all configs of a topic, sorted by name.
func (c Cluster) Describe(t *metadata.Topic) []Entry {
	entries := make([]Entry, len(table))
	for i := range table {
		row := &table[i]
		e := Entry{Name: row.name, Default: c.defaultOf(t, row), Type: row.kind, BrokerName: row.broker}
		if e.Value, e.Explicit = c.explicitValue(t, row.name); !e.Explicit {
			e.Value = e.Default
		} else if value, ok := c.inheritedValue(row.name); ok {
			e.Default = value
		}
		e.Effective, e.Doc = row.effect(e.Value)
		if row.name == segmentBytes && metadata.SegmentSizeOf(uint64(number(e.Value))) > t.Config.SegmentSize {
			e.Effective, e.Doc = false, fmt.Sprintf("No effect above %d, the size that the topic was created with.", t.Config.SegmentSize)
		}
		if row.name == metadata.WriteCaching && !c.Supports(metadata.DurableTopics) {
			e.Effective, e.Doc = false, "No effect until every node has been upgraded."
		}
		if isLimit(row.name) && number(e.Value) >= 0 && t.IgnoresLimits() != "" {
			e.Effective, e.Doc = false, "No effect: "+t.IgnoresLimits()+"."
		}
		if metadata.IsTieringSetting(row.name) && row.name != metadata.KafkaRemoteStorage && !t.Tiered() {
			e.Effective, e.Doc = false, "No effect without "+metadata.KafkaRemoteStorage+". "+e.Doc
		}
		entries[i] = e
	}
	return entries
}

func isLimit(name string) bool { return name == retentionMs || name == metadata.KafkaRetentionBytes }

// Defaults returns the configs of a new topic that sets none.
func (c Cluster) Defaults() []Entry {
	return c.Describe(&metadata.Topic{Config: wire.DefaultTopicOptions()})
}

func (c *config) effect(value string) (effective bool, doc string) {
	switch {
	case c.ignored != "":
		return false, "No effect: " + c.ignored + "."
	case c.refused != "":
		return true, fmt.Sprintf("Must be %q: %s.", c.fallback, c.refused)
	case c.name == wire.OptCompressionType && !slices.Contains([]string{metadata.KafkaNoCompression, "lz4", "zstd"}, value):
		return false, "No effect with " + value + ": batches are stored as the producer sent them. " + c.doc
	}
	return true, c.doc
}

func (c Cluster) defaultOf(t *metadata.Topic, row *config) string {
	switch row.name {
	case flushMessages:
		if t.Durability(c.Supports) == wire.DurabilityPersisted {
			return "1"
		}
	case maxMessageBytes:
		return strconv.Itoa(c.MaxBatch)
	case minISR:
		return strconv.Itoa(c.quorum())
	case segmentBytes:
		return strconv.FormatUint(cmp.Or(t.TieredSealSize(), t.Config.SegmentSize), 10)
	case metadata.KafkaSegmentAge:
		if t.Tiered() {
			return Millis(metadata.TieredSegmentAge)
		}
	case retentionMs:
		if _, set := t.Explicit.Get(wire.OptMessageExpiry); !set {
			return Millis(t.Config.MessageExpiry)
		}
	}
	return row.fallback
}

// explicitValue returns a config that was set for a topic. The stored text is reported only while it is true.
func (c Cluster) explicitValue(t *metadata.Topic, name string) (value string, set bool) {
	value, set = t.Kafka.Setting(name)
	value = strings.TrimSpace(value) // see emptyValue
	switch name {
	case flushMessages, flushMs:
		if t.CachesWrites() && number(value) != math.MaxInt64 { // write.caching has been turned on since
			return "", false
		}
	case minISR:
		if set && !c.honours(number(value)) { // the replication factor has changed since
			value = strconv.Itoa(c.quorum())
		}
	case wire.OptCompressionType:
		if value == metadata.NoCompression {
			value = metadata.KafkaNoCompression
		}
	case segmentBytes:
		if _, chosen := t.Explicit.Get(wire.OptSegmentSize); chosen && !set {
			return strconv.FormatUint(t.Config.SegmentSize, 10), true
		}
	case retentionMs:
		if !set || expiryOf(number(value)) != t.Config.MessageExpiry {
			value = Millis(t.Config.MessageExpiry)
		}
		_, set = t.Explicit.Get(wire.OptMessageExpiry)
	}
	return value, set
}

// quorum is how many replicas store a write before it is acknowledged.
func (c Cluster) quorum() int { return c.Factor/2 + 1 }

// honours reports whether every write meets a min.insync.replicas, which Kafka caps at the replication factor.
func (c Cluster) honours(replicas int64) bool {
	return min(replicas, int64(c.Factor)) <= int64(c.quorum())
}

// number parses a value that has been checked.
func number(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64)
	return n
}

// BatchLimit returns the size of the largest batch that a topic accepts from Kafka producers, on a node with the limit most.
func BatchLimit(t *metadata.Topic, most int) int {
	if value, set := t.Kafka.Setting(maxMessageBytes); set {
		return min(int(number(value)), most)
	}
	return most
}

// UsesAppendTime reports whether a topic replaces the timestamps of Kafka producers.
func UsesAppendTime(t *metadata.Topic) bool {
	value, _ := t.Kafka.Setting(timestampType)
	return value == logAppendTime
}

// TimestampLimits returns by how many milliseconds the timestamps of Kafka producers may be behind and ahead of the clock.
// [math.MaxInt64] means no limit.
func TimestampLimits(t *metadata.Topic) (behind, ahead int64) {
	limit := func(name string) int64 {
		if value, set := t.Kafka.Setting(name); set {
			return number(value)
		}
		return math.MaxInt64
	}
	return limit(maxBehind), limit(maxAhead)
}
