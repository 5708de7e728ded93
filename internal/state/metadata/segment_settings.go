package metadata

import (
	"strconv"

	"github.com/whippetmq/whippet/wire"
)

// KafkaSegmentBytes is the setting of a [KafkaTopic] whose segment size was changed after its creation, or had to be rounded.
const KafkaSegmentBytes = "segment.bytes"

// SegmentSizeOf returns the valid segment size that is nearest to a value of [KafkaSegmentBytes].
func SegmentSizeOf(bytes uint64) uint64 {
	return min(max(bytes-bytes%wire.SegmentSizeMultiple, wire.MinSegmentSize), wire.MaxSegmentSize)
}

// ReducedSegmentSize returns the size at which primaries are asked to seal segments; 0 = they are not.
func (t *Topic) ReducedSegmentSize() uint64 {
	value, set := t.Kafka.Setting(KafkaSegmentBytes)
	if !set {
		return 0
	}
	bytes, _ := strconv.ParseInt(value, 10, 64) // settings are checked before they are stored
	if size := SegmentSizeOf(uint64(bytes)); size < t.Config.SegmentSize {
		return size
	}
	return 0
}

// SealAge returns the age in µs at which retention seals the active segment; 0 = it does not. Kafka's default applies only to
// compacted topics, which compaction seals.
func (k *KafkaTopic) SealAge() uint64 {
	switch _, set := k.Setting(KafkaSegmentAge); {
	case !set && k.isTrue(KafkaRemoteStorage):
		return TieredSegmentAge
	case !set, k.Compacted():
		return 0
	}
	return k.Compaction().SegmentAge
}
