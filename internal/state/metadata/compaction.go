package metadata

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// The settings of a [KafkaTopic] that configure compaction, besides [KafkaCleanupPolicy].
const (
	KafkaDeleteRetention  = "delete.retention.ms"
	KafkaMinCompactionLag = "min.compaction.lag.ms"
	KafkaMaxCompactionLag = "max.compaction.lag.ms"
	KafkaMinDirtyRatio    = "min.cleanable.dirty.ratio"
	KafkaSegmentAge       = "segment.ms"
)

// Compaction is the policy of a compacted topic. Times are in µs.
type Compaction struct {
	DeleteRetention uint64
	MinLag, MaxLag  uint64
	SegmentAge      uint64
	MinDirtyRatio   float64
}

// Compacted reports whether a topic of the catalog is compacted, and so requires keys.
func (t *Topic) Compacted() bool { return t.send.compacted }

// Compacted reports whether the cleanup policy includes compaction.
func (k *KafkaTopic) Compacted() bool {
	policy, _ := k.Settings.Get(KafkaCleanupPolicy)
	return bytes.Contains(policy.Data, []byte("compact"))
}

// Compaction returns the policy that applies if the topic is compacted.
func (k *KafkaTopic) Compaction() Compaction {
	ratio, _ := strconv.ParseFloat(k.settingOrDefault(KafkaMinDirtyRatio), 64) // settings are checked before they are stored
	micros := func(key string) uint64 {
		millis, _ := strconv.ParseUint(strings.TrimPrefix(k.settingOrDefault(key), "+"), 10, 64)
		return min(millis, math.MaxUint64/1000) * 1000
	}
	return Compaction{
		DeleteRetention: micros(KafkaDeleteRetention), MinLag: micros(KafkaMinCompactionLag), MaxLag: micros(KafkaMaxCompactionLag),
		SegmentAge: micros(KafkaSegmentAge), MinDirtyRatio: ratio,
	}
}
