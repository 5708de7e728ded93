// Package topicconfig is the table of Kafka's topic configs, which Kafka's admin API, the HTTP API and the CLI share. It validates
// configs, translates them into a topic's options and settings, and reads them back. It has no state and does no I/O.
//
// A config reads back as it was set for as long as that is true. If the option behind it is changed through another protocol, it reads
// as that option's value.
package topicconfig

import (
	"math"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Type is the type of a config's value, numbered as in Kafka's protocol.
type Type int8

// The types of configs.
const (
	Boolean Type = 1
	String  Type = 2
	Int     Type = 3
	Long    Type = 5
	Double  Type = 6
	List    Type = 7
)

// String returns the name that Kafka's manual uses.
func (t Type) String() string {
	return [...]string{Boolean: "boolean", String: "string", Int: "int", Long: "long", Double: "double", List: "list"}[t]
}

// The configs that need more than their row of the table.
const (
	flushMessages   = "flush.messages"
	flushMs         = "flush.ms"
	maxMessageBytes = "max.message.bytes"
	timestampType   = "message.timestamp.type"
	maxAhead        = "message.timestamp.after.max.ms"
	maxBehind       = "message.timestamp.before.max.ms"
	minISR          = "min.insync.replicas"
	retentionMs     = "retention.ms"
	segmentBytes    = metadata.KafkaSegmentBytes
)

const (
	logAppendTime = "LogAppendTime"
	unlimited     = "9223372036854775807"
)

// Reasons that several configs share.
const (
	noLevels   = "the server compresses at a fixed level"
	noIndexes  = "indexes size themselves"
	noCopyLag  = "a segment is uploaded as soon as it is sealed"
	noThrottle = "cluster.move_rate limits all moves of replicas"
)

// config is a row of the table. It has one of doc, ignored and refused.
type config struct {
	name     string
	broker   string // the broker config that holds its default in Kafka
	kind     Type
	fallback string   // the default; see Cluster.defaultOf for those that depend on the cluster
	min      int64    // of a whole number
	choices  []string // of a string or the items of a list

	doc     string // its effect
	ignored string // why it has no effect
	refused string // why it must keep its default: another value would be a promise that is not kept
}

// table is sorted by name. The comment above a row follows its doc in docs/reference/topic-configs.md. It is not part of doc, which
// DescribeConfigs repeats for every topic.
var table = []config{
	// Without delete, retention is off; its limits apply again once delete is back. An empty policy is refused: use retention.ms=-1.
	{name: metadata.KafkaCleanupPolicy, broker: "log.cleanup.policy", kind: List, fallback: "delete", choices: []string{"compact", "delete"},
		doc: "delete applies retention, compact keeps the newest record of each key, and compact,delete does both."},
	{name: "compression.gzip.level", broker: "compression.gzip.level", kind: Int, fallback: "-1", min: -1, ignored: noLevels},
	{name: "compression.lz4.level", broker: "compression.lz4.level", kind: Int, fallback: "9", ignored: noLevels},
	// The other values act as producer.
	{name: wire.OptCompressionType, broker: "compression.type", kind: String, fallback: metadata.KafkaNoCompression,
		choices: []string{metadata.KafkaNoCompression, "lz4", "zstd", "gzip", "snappy", "uncompressed"},
		doc:     "With lz4 or zstd the server compresses uncompressed batches. Compressed batches keep the producer's codec."},
	{name: "compression.zstd.level", broker: "compression.zstd.level", kind: Int, fallback: "3", min: math.MinInt32, ignored: noLevels},
	{name: metadata.KafkaDeleteRetention, broker: "log.cleaner.delete.retention.ms", kind: Long, fallback: "86400000",
		doc: "How long compaction keeps a tombstone."},
	// Unlike in Kafka, users who may write to the topic do not need it.
	{name: metadata.KafkaAcceptsDeadLetters, kind: Boolean, fallback: "false",
		doc: "Users who may not write to this topic can add topics to a share group that sends its dead letters here. A deny still holds."},
	{name: "file.delete.delay.ms", broker: "log.segment.delete.delay.ms", kind: Long, fallback: "60000",
		ignored: "a segment is deleted as soon as nothing needs it"},
	// Without write.caching, a topic that sets no limit reads as 1.
	{name: flushMessages, broker: "log.flush.interval.messages", kind: Long, fallback: unlimited, min: 1,
		doc: "Any limit turns write.caching off, so that each write is flushed before it is acknowledged."},
	{name: flushMs, broker: "log.flush.interval.ms", kind: Long, fallback: unlimited,
		doc: "Any limit turns write.caching off, so that each write is flushed before it is acknowledged."},
	// A list of more than 255 bytes reads back as *.
	{name: "follower.replication.throttled.replicas", kind: List, ignored: noThrottle},
	{name: "index.interval.bytes", broker: "log.index.interval.bytes", kind: Int, fallback: "4096", ignored: noIndexes},
	// A list of more than 255 bytes reads back as *.
	{name: "leader.replication.throttled.replicas", kind: List, ignored: noThrottle},
	{name: metadata.KafkaLocalRetentionBytes, broker: "log.local.retention.bytes", kind: Long, fallback: "-2", min: -2,
		doc: "Each partition deletes uploaded segments from its disks beyond this size; -2 means retention.bytes."},
	{name: metadata.KafkaLocalRetentionMs, broker: "log.local.retention.ms", kind: Long, fallback: "-2", min: -2,
		doc: "Uploaded segments are deleted from the disks when their records are older than this; -2 means retention.ms."},
	{name: metadata.KafkaMaxCompactionLag, broker: "log.cleaner.max.compaction.lag.ms", kind: Long, fallback: unlimited, min: 1,
		doc: "The age at which a record makes compaction due."},
	{name: "max.decompressed.message.bytes", broker: "max.decompressed.message.bytes", kind: Int, fallback: "2147483639",
		refused: "only the node's batch limit applies to decompressed records"},
	{name: maxMessageBytes, broker: "message.max.bytes", kind: Int,
		doc: "The largest batch that Kafka producers may send. The node's batch limit, which is the default, applies too."},
	// A batch beyond the limit gets INVALID_TIMESTAMP. Kafka 4's default is one hour.
	{name: maxAhead, broker: "log.message.timestamp.after.max.ms", kind: Long, fallback: unlimited,
		doc: "How far the timestamps of Kafka producers may be ahead of the leader's clock. It does not apply with LogAppendTime."},
	{name: maxBehind, broker: "log.message.timestamp.before.max.ms", kind: Long, fallback: unlimited,
		doc: "How far the timestamps of Kafka producers may be behind the leader's clock. It does not apply with LogAppendTime."},
	{name: timestampType, broker: "log.message.timestamp.type", kind: String, fallback: "CreateTime",
		choices: []string{"CreateTime", logAppendTime}, doc: "LogAppendTime replaces the timestamps of Kafka producers."},
	{name: metadata.KafkaMinDirtyRatio, broker: "log.cleaner.min.cleanable.ratio", kind: Double, fallback: "0.5",
		doc: "The share of uncompacted bytes at which a partition is compacted."},
	{name: metadata.KafkaMinCompactionLag, broker: "log.cleaner.min.compaction.lag.ms", kind: Long, fallback: "0",
		doc: "The age before which a record is not compacted."},
	// If the replication factor changes so that the value is no longer met, it reads as the majority.
	{name: minISR, broker: minISR, kind: Int, min: 1,
		doc: "Every write waits for a majority of the replicas, and a value that needs more is refused. As in Kafka 4, " +
			"a value above the replication factor means all replicas."},
	{name: "preallocate", broker: "log.preallocate", kind: Boolean, fallback: "false", ignored: "it does not change how segments are created"},
	{name: "remote.copy.lag.bytes", broker: "log.remote.copy.lag.bytes", kind: Long, fallback: "-1", min: -1, ignored: noCopyLag},
	{name: "remote.copy.lag.ms", broker: "log.remote.copy.lag.ms", kind: Long, fallback: "0", min: -1, ignored: noCopyLag},
	{name: metadata.KafkaRemoteCopyDisable, kind: Boolean, fallback: "false",
		doc: "Stops uploads. The offloaded records stay readable until retention deletes them."},
	{name: metadata.KafkaRemoteDeleteOnDisable, kind: Boolean, fallback: "false",
		doc: "Allows turning remote.storage.enable off, which deletes the offloaded records."},
	{name: metadata.KafkaRemoteStorage, kind: Boolean, fallback: "false",
		doc: "Sealed segments are uploaded to the cluster's object store. A compacted topic cannot be tiered."},
	// Unless segment.bytes is set, segments are sealed at a quarter of it. The topic option max_topic_size applies too.
	{name: metadata.KafkaRetentionBytes, broker: "log.retention.bytes", kind: Long, fallback: "-1", min: -1,
		doc: "Each partition deletes its oldest segments beyond this size; -1 means no limit."},
	// Kafka's default is seven days.
	{name: retentionMs, broker: "log.retention.ms", kind: Long, fallback: "-1", min: -1,
		doc: "Segments are deleted when their records are older than this; -1 means never. It is the topic option message_expiry."},
	{name: segmentBytes, broker: "log.segment.bytes", kind: Int, min: 1,
		doc: "The size at which a segment is sealed, at least 1 MiB. Segments never exceed 1 GiB or the size that the topic was created with."},
	{name: "segment.index.bytes", broker: "log.index.size.max.bytes", kind: Int, fallback: "10485760", ignored: noIndexes},
	{name: "segment.jitter.ms", broker: "log.roll.jitter.ms", kind: Long, fallback: "0", ignored: "segments are sealed without jitter"},
	// For tiered topics it is one day.
	{name: metadata.KafkaSegmentAge, broker: "log.roll.ms", kind: Long, fallback: "604800000", min: 1,
		doc: "The age at which the active segment is sealed. The default applies only to compacted and tiered topics."},
	{name: "unclean.leader.election.enable", broker: "unclean.leader.election.enable", kind: Boolean, fallback: "false",
		ignored: "a minority of the replicas never elects a leader, and if a majority has lost data, the longest remaining log is elected"},
	// It can be changed while the topic is in use. With cluster.default_write_caching, new topics get true.
	{name: metadata.WriteCaching, kind: Boolean, fallback: "false",
		doc: "Writes are acknowledged before they are flushed to disk, so a power failure can lose acknowledged records."},
}

// find returns nil for an unknown name.
func find(name string) *config {
	if i, ok := slices.BinarySearchFunc(table, name, func(c config, name string) int { return strings.Compare(c.name, name) }); ok {
		return &table[i]
	}
	return nil
}

// Known reports whether a name is that of a topic config.
func Known(name string) bool { return find(name) != nil }

// Names returns the names of all topic configs, sorted.
func Names() []string {
	names := make([]string, len(table))
	for i := range table {
		names[i] = table[i].name
	}
	return names
}
