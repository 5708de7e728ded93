package topicconfig

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// emptyValue is how an empty list is stored, since a setting has at least one byte.
const emptyValue = " "

// plan translates checked configs into options and settings. A config's text is stored as a setting unless its option reproduces it.
type plan struct {
	cluster Cluster
	topic   *metadata.Topic // nil for a new topic
	change  metadata.ConfigureKafkaTopic
	others  wire.Options // of a new topic, apart from its configs
}

// build translates only the configs that differ, so options that were set through another protocol keep their exact values.
func (p *plan) build(before, after map[string]string) error {
	for i := range table {
		name := table[i].name
		old, was := before[name]
		switch value, is := after[name]; {
		case is && (!was || value != old):
			if err := p.set(name, value); err != nil {
				return err
			}
		case was && !is:
			p.delete(name)
		}
	}
	for _, list := range []wire.Options{p.change.Settings, p.change.Set, p.change.Reset} {
		slices.SortFunc(list, func(a, b wire.Option) int { return cmp.Compare(a.Key, b.Key) })
	}
	result := metadata.KafkaTopic{Settings: p.change.Settings}
	if err := result.CheckCompaction(); err != nil {
		return invalid("%v", err)
	}
	return p.checkTiering()
}

func (p *plan) set(name, value string) error {
	if isThrottle(name) && len(value) > maxValue {
		value = allReplicas
	}
	implied := false // by an option
	switch n := number(value); name {
	case flushMessages, flushMs:
		if n == math.MaxInt64 {
			break
		}
		if p.topic != nil && p.topic.Config.Durability != wire.DurabilityPersisted && !p.cluster.Supports(metadata.DurableTopics) {
			return invalid("%s on an existing topic %s", name, metadata.NeedsUpgrade)
		}
		p.setOption(wire.OptDurability, wire.StringValue(wire.DurabilityPersisted.String()))
	case metadata.WriteCaching:
		if !p.cluster.Supports(metadata.DurableTopics) {
			return invalid("%s %s", name, metadata.NeedsUpgrade)
		}
		value = strings.ToLower(value)
	case minISR:
		if !p.cluster.honours(n) {
			return invalid("%s cannot exceed %d: a write is acknowledged by a majority of the %d replicas",
				minISR, p.cluster.quorum(), p.cluster.Factor)
		}
	case wire.OptCompressionType:
		if value == metadata.KafkaNoCompression {
			value = metadata.NoCompression
		}
	case retentionMs:
		// The limit is stored whatever the cleanup policy, which a client of any protocol may change. Retention ignores it without "delete".
		p.setOption(wire.OptMessageExpiry, wire.Uint64Value(expiryOf(n)))
		implied = Millis(expiryOf(n)) == value
	case segmentBytes:
		// Every replica ends a segment at the size that the topic was created with. For a smaller one, primaries seal segments early.
		if size := metadata.SegmentSizeOf(uint64(n)); p.topic == nil {
			p.setOption(wire.OptSegmentSize, wire.Uint64Value(size))
			implied = strconv.FormatUint(size, 10) == value
		}
	}
	if p.change.Settings = p.change.Settings.Delete(name); !implied {
		p.change.Settings = p.change.Settings.Set(name, wire.StringValue(cmp.Or(value, emptyValue)))
	}
	return nil
}

func (p *plan) setOption(key string, value wire.Value) { p.change.Set = p.change.Set.Set(key, value) }

// delete leaves a topic's segment size as it is, since that is fixed at its creation. It then reads as the default.
func (p *plan) delete(name string) {
	p.change.Settings = p.change.Settings.Delete(name)
	switch name {
	case retentionMs:
		p.change.Reset = p.change.Reset.Set(wire.OptMessageExpiry, wire.Uint64Value(wire.DefaultTopicOptions().MessageExpiry))
	case segmentBytes:
		p.change.Reset = p.change.Reset.Set(wire.OptSegmentSize, wire.Uint64Value(p.topic.Config.SegmentSize))
	}
}

// expiryOf converts retention.ms to the option message_expiry.
func expiryOf(millis int64) uint64 {
	if millis < 0 || millis >= math.MaxInt64/1000 {
		return wire.Never
	}
	return max(uint64(millis)*1000, 1) // 0 would mean the default
}

// Millis converts the option message_expiry to retention.ms.
func Millis(expiry uint64) string {
	if expiry == wire.Never {
		return "-1"
	}
	return strconv.FormatUint(expiry/1000, 10)
}
