package metadata

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/command"
	"github.com/whippetmq/whippet/wire"
)

// Iggy's clients, HTTP and the CLI see the settings of compaction as topic options. Entries carry them with the other options, but they
// are stored only in KafkaTopic.Settings, so that all protocols change the same values.

// IsCompactionOption reports whether a topic option is a setting of compaction.
func IsCompactionOption(key string) bool { return findCompactionSetting(key) != nil }

func compactionCatalog() (catalog []command.OptionSpec) {
	for _, s := range compactionSettings {
		spec := optionSpec(s.key, wire.KindString, command.OptionUpdatable|command.OptionResettable, s.description)
		spec.Default = []byte(s.fallback)
		catalog = append(catalog, spec)
	}
	return catalog
}

// parseCompactionOption returns a setting as canonical text. Numbers may also be sent in a numeric kind.
func parseCompactionOption(o wire.Option) (wire.Value, error) {
	text, valid := strings.TrimSpace(o.Value.String()), false
	if o.Value.Kind == wire.KindString {
		text = strings.TrimSpace(textOf(o.Value))
	}
	switch o.Key {
	case KafkaCleanupPolicy:
		policies := strings.Split(strings.ReplaceAll(text, " ", ""), ",")
		text = strings.Join(slices.Compact(slices.Sorted(slices.Values(policies))), ",")
		valid = text == "compact" || text == "delete" || text == "compact,delete"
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

// splitCompactionOptions separates the settings of compaction from the other options.
func splitCompactionOptions(all wire.Options) (others, settings wire.Options) {
	if !slices.ContainsFunc(all, func(o wire.Option) bool { return IsCompactionOption(o.Key) }) {
		return all, nil
	}
	for _, o := range all {
		if IsCompactionOption(o.Key) {
			settings = append(settings, o)
		} else {
			others = append(others, o)
		}
	}
	return others, settings
}

// addCompactionOptions checks the settings that a client sent, and adds them to the options of an entry.
func (o *topicOptions) addCompactionOptions(sent wire.Options) error {
	for _, option := range sent {
		value, err := parseCompactionOption(option)
		if err != nil {
			return err
		}
		o.explicit = o.explicit.Set(keep(option.Key), value)
	}
	sortOptions(o.explicit)
	return nil
}

// storeCompactionOptions moves the settings of compaction from the options of an unpublished topic to its Kafka settings. A derived one
// has been reset.
func (t *Topic) storeCompactionOptions() {
	var set, reset wire.Options
	t.Explicit, set = splitCompactionOptions(t.Explicit)
	t.Derived, reset = splitCompactionOptions(t.Derived)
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

// Options returns the options that were set for the topic, including the settings of compaction. The list must not be modified.
func (t *Topic) Options() wire.Options {
	_, settings := splitCompactionOptions(t.Kafka.Settings)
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

// checkCompaction refuses a change to a topic, which is nil if it is new or unknown, whose options would not take effect.
func (m *Machine) checkCompaction(t *Topic, change topicOptions) error {
	_, settings := splitCompactionOptions(slices.Concat(change.explicit, change.derived))
	if len(settings) > 0 && m.current.version < CompactedTopics {
		return refuseOption(wire.ErrFeatureUnavailable, settings[0].Key)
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
	return nil
}
