package metadata

import (
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// A topic gets a mirror's override some time after the mirror does. Until then its limit is still the source's.

// LimitsAge reports whether a topic has an expiry, and that is the mirror's override. The mirror may be nil.
func (m *Mirror) LimitsAge(t *Topic) bool {
	return t.Config.MessageExpiry != wire.Never && m.overridesWith("retention.ms", t.Config.MessageExpiry/1000)
}

// LimitsSize reports whether a topic's only size limit is the mirror's override. The mirror may be nil.
func (m *Mirror) LimitsSize(t *Topic) bool {
	return t.Config.MaxTopicSize == wire.Unlimited && m.overridesWith(KafkaRetentionBytes, t.Kafka.PartitionSizeLimit())
}

func (m *Mirror) overridesWith(config string, value uint64) bool {
	if m == nil {
		return false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(m.Configs[config]), 10, 64)
	return err == nil && n >= 0 && uint64(n) == value
}
