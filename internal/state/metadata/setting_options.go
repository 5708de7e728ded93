package metadata

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// Iggy's clients, HTTP and the CLI see the settings of compaction, compression, tiering and write caching as topic options. Entries carry
// them with the other options, but they are stored only in KafkaTopic.Settings, so that all protocols change the same values.

// setting describes a topic option that is stored in KafkaTopic.Settings.
type setting struct {
	key, fallback, description string
}

// settingTable has Kafka's names, and for compaction its defaults.
var settingTable = [...]setting{
	{KafkaCleanupPolicy, "delete", "delete applies retention, compact keeps the newest message of each key, and compact,delete does both"},
	{wire.OptCompressionType, NoCompression,
		"none, zstd or lz4: the server compresses plain batches before replication. compression_algorithm is only a hint for clients"},
	{KafkaDeleteRetention, "86400000", "Milliseconds for which a tombstone is kept after it was first compacted"},
	{KafkaLocalRetentionBytes, "-2", "Bytes that each partition of a tiered topic keeps on disk; -2 means all that it retains"},
	{KafkaLocalRetentionMs, "-2", "Milliseconds for which a tiered topic keeps uploaded messages on disk; -2 means until they expire"},
	{KafkaMaxCompactionLag, "9223372036854775807", "Age in milliseconds at which a message makes compaction due"},
	{KafkaMinDirtyRatio, "0.5", "Share of uncompacted bytes, from 0 to 1, at which a partition is compacted"},
	{KafkaMinCompactionLag, "0", "Age in milliseconds before which a message is not compacted"},
	{KafkaRemoteCopyDisable, "false", "true stops the uploads of a tiered topic, whose offloaded messages stay readable"},
	{KafkaRemoteDeleteOnDisable, "false", "true allows turning tiered storage off, which deletes the offloaded messages"},
	{KafkaRemoteStorage, "false", "true uploads sealed segments to the cluster's object store"},
	{KafkaSegmentAge, "604800000", "Age in milliseconds at which the active segment is sealed; the default applies only to compacted topics"},
	{WriteCaching, "false", "true acknowledges a send before it is flushed to disk, so a power failure can lose acknowledged messages"},
}

// findSetting returns nil for a key that is not in settingTable.
func findSetting(key string) *setting {
	for i := range settingTable {
		if settingTable[i].key == key {
			return &settingTable[i]
		}
	}
	return nil
}

// settingOrDefault returns the value of a key of settingTable.
func (k *KafkaTopic) settingOrDefault(key string) string {
	if value, set := k.Setting(key); set {
		return value
	}
	return findSetting(key).fallback
}

// IsSetting reports whether a topic option is a setting of compaction, compression, tiering or write caching.
func IsSetting(key string) bool { return findSetting(key) != nil }

func settingsCatalog() (catalog []command.OptionSpec) {
	for _, s := range settingTable {
		spec := optionSpec(s.key, wire.KindString, command.OptionUpdatable|command.OptionResettable, s.description)
		spec.Default = []byte(s.fallback)
		catalog = append(catalog, spec)
	}
	return catalog
}

// parseSetting returns a setting as canonical text. Numbers may also be sent in a numeric kind.
func parseSetting(o wire.Option) (wire.Value, error) {
	text, valid := strings.TrimSpace(o.Value.String()), false
	if o.Value.Kind == wire.KindString {
		text = strings.TrimSpace(textOf(o.Value))
	}
	switch o.Key {
	case KafkaCleanupPolicy:
		policies := strings.Split(strings.ReplaceAll(text, " ", ""), ",")
		text = strings.Join(slices.Compact(slices.Sorted(slices.Values(policies))), ",")
		valid = text == "compact" || text == "delete" || text == "compact,delete"
	case wire.OptCompressionType:
		if text = strings.ToLower(text); text == KafkaNoCompression {
			text = NoCompression
		}
		_, err := compressed.ParseCodec(text)
		valid = err == nil && text != ""
	case KafkaRemoteStorage, KafkaRemoteCopyDisable, KafkaRemoteDeleteOnDisable, WriteCaching:
		text = strings.ToLower(text)
		valid = text == "true" || text == "false"
	case KafkaLocalRetentionMs, KafkaLocalRetentionBytes:
		limit, err := strconv.ParseInt(text, 10, 64)
		text, valid = strconv.FormatInt(limit, 10), err == nil && limit >= totalLimit
	case KafkaMinDirtyRatio:
		ratio, err := strconv.ParseFloat(text, 64)
		text, valid = strconv.FormatFloat(ratio, 'g', -1, 64), err == nil && ratio >= 0 && ratio <= 1
	default:
		millis, err := strconv.ParseUint(text, 10, 63)
		text, valid = strconv.FormatUint(millis, 10), err == nil && (millis > 0 || o.Key != KafkaSegmentAge && o.Key != KafkaMaxCompactionLag)
	}
	if !valid {
		return wire.Value{}, refuseOption(wire.ErrInvalidOptionValue, o.Key)
	}
	return wire.StringValue(text), nil
}

// splitSettings separates the settings from the other options.
func splitSettings(all wire.Options) (others, settings wire.Options) {
	if !slices.ContainsFunc(all, func(o wire.Option) bool { return IsSetting(o.Key) }) {
		return all, nil
	}
	for _, o := range all {
		if IsSetting(o.Key) {
			settings = append(settings, o)
		} else {
			others = append(others, o)
		}
	}
	return others, settings
}

// addSettings checks the settings that a client sent, and adds them to the options of an entry.
func (o *topicOptions) addSettings(sent wire.Options) error {
	for _, option := range sent {
		value, err := parseSetting(option)
		if err != nil {
			return err
		}
		o.explicit = o.explicit.Set(keep(option.Key), value)
	}
	sortOptions(o.explicit)
	return nil
}

// storeSettings moves the settings from the options of an unpublished topic to its Kafka settings. A derived one has been reset.
func (t *Topic) storeSettings() {
	var set, reset wire.Options
	t.Explicit, set = splitSettings(t.Explicit)
	t.Derived, reset = splitSettings(t.Derived)
	if len(set)+len(reset) == 0 {
		return
	}
	settings := t.Kafka.Settings.Clone()
	for _, o := range set {
		settings = settings.Set(o.Key, o.Value)
	}
	for _, o := range reset {
		settings = settings.Delete(o.Key)
	}
	sortOptions(settings)
	t.Kafka.Settings = settings
}

// Options returns the options that were set for the topic, including its settings. The list must not be modified.
func (t *Topic) Options() wire.Options {
	_, settings := splitSettings(t.Kafka.Settings)
	// Kafka's clients may name a codec that the server does not compress with. The option is then as if it was not set.
	if codec, set := t.Kafka.Setting(wire.OptCompressionType); set && codec != NoCompression && t.Kafka.Codec() == compressed.None {
		settings = settings.Delete(wire.OptCompressionType)
	}
	if len(settings) == 0 {
		return t.Explicit
	}
	all := slices.Concat(t.Explicit, settings)
	sortOptions(all)
	return all
}

// CheckCompaction refuses settings that contradict each other.
func (k *KafkaTopic) CheckCompaction() error {
	if policy := k.Compaction(); policy.MinLag > policy.MaxLag {
		return errors.New(KafkaMinCompactionLag + " must not exceed " + KafkaMaxCompactionLag)
	}
	return nil
}

// checkSettings refuses a change to a topic, which is nil if it is new or unknown, whose options would not take effect.
func (m *Machine) checkSettings(t *Topic, change topicOptions) error {
	_, settings := splitSettings(slices.Concat(change.explicit, change.derived))
	for _, o := range settings {
		if o.Key == WriteCaching && !m.current.Supports(DurableTopics) {
			return refuseOption(wire.ErrFeatureUnavailable, o.Key)
		}
	}
	var next Topic
	if t != nil {
		next = *t
	}
	(&optionPatch{change}).apply(&next)
	if err := next.Kafka.CheckCompaction(); err != nil && len(settings) > 0 {
		return refuseOption(wire.ErrInvalidOptionValue, KafkaMinCompactionLag)
	}
	for _, o := range change.explicit {
		limits := o.Key == wire.OptMessageExpiry && next.Config.MessageExpiry != wire.Never ||
			o.Key == wire.OptMaxTopicSize && next.Config.MaxTopicSize != wire.Unlimited
		if limits && !next.Kafka.Deletes() {
			return refuseOption(wire.ErrInvalidOptionValue, o.Key)
		}
	}
	return CheckTiering(t, &next)
}
