package metadata

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// CompactedTopics is the cluster version from which the cleanup policy "compact" takes effect.
const CompactedTopics = 10

// The settings of a [KafkaTopic] that configure compaction, besides [KafkaCleanupPolicy].
const (
	KafkaDeleteRetention  = "delete.retention.ms"
	KafkaMinCompactionLag = "min.compaction.lag.ms"
	KafkaMaxCompactionLag = "max.compaction.lag.ms"
	KafkaMinDirtyRatio    = "min.cleanable.dirty.ratio"
	KafkaSegmentAge       = "segment.ms"
)

// compactionSetting describes one setting of compaction.
type compactionSetting struct {
	key, fallback, description string
}

// compactionSettings has Kafka's names and defaults.
var compactionSettings = [...]compactionSetting{ //nolint:gochecknoglobals // a constant table
	{KafkaCleanupPolicy, "delete", "delete applies retention, compact keeps the newest message of each key, and compact,delete does both"},
	{KafkaDeleteRetention, "86400000", "Milliseconds for which a tombstone is kept after it was first compacted"},
	{KafkaMaxCompactionLag, "9223372036854775807", "Age in milliseconds at which a message makes compaction due"},
	{KafkaMinDirtyRatio, "0.5", "Share of uncompacted bytes, from 0 to 1, at which a partition is compacted"},
	{KafkaMinCompactionLag, "0", "Age in milliseconds before which a message is not compacted"},
	{KafkaSegmentAge, "604800000", "Age in milliseconds at which the active segment of a compacted topic is sealed"},
}

// Compaction is the policy of a compacted topic. Times are in µs.
type Compaction struct {
	DeleteRetention uint64
	MinLag, MaxLag  uint64
	SegmentAge      uint64
	MinDirtyRatio   float64
}

// Compacts reports whether a topic is compacted, and so requires keys.
func (c *Catalog) Compacts(t *Topic) bool { return t.Kafka.Compacted() && c.version >= CompactedTopics }

// Compacted reports whether the cleanup policy includes compaction.
func (k *KafkaTopic) Compacted() bool {
	policy, _ := k.Settings.Get(KafkaCleanupPolicy)
	return bytes.Contains(policy.Data, []byte("compact"))
}

// Compaction returns the policy that applies if the topic is compacted.
func (k *KafkaTopic) Compaction() Compaction {
	ratio, _ := strconv.ParseFloat(k.compactionSetting(KafkaMinDirtyRatio), 64) // settings are checked before they are stored
	micros := func(key string) uint64 {
		millis, _ := strconv.ParseUint(strings.TrimPrefix(k.compactionSetting(key), "+"), 10, 64)
		return min(millis, math.MaxUint64/1000) * 1000
	}
	return Compaction{
		DeleteRetention: micros(KafkaDeleteRetention), MinLag: micros(KafkaMinCompactionLag), MaxLag: micros(KafkaMaxCompactionLag),
		SegmentAge: micros(KafkaSegmentAge), MinDirtyRatio: ratio,
	}
}

// compactionSetting returns the value of one of compactionSettings, or its default.
func (k *KafkaTopic) compactionSetting(key string) string {
	if value, set := k.Setting(key); set {
		return value
	}
	return findCompactionSetting(key).fallback
}

// findCompactionSetting returns nil for a key that is not one of compactionSettings.
func findCompactionSetting(key string) *compactionSetting {
	for i := range compactionSettings {
		if compactionSettings[i].key == key {
			return &compactionSettings[i]
		}
	}
	return nil
}
