package topicconfig

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Foreign is the effective value of a topic's config in another cluster.
type Foreign struct {
	Value string
	// Explicit reports whether it was set for the topic.
	Explicit bool
}

// deletionConfigs decide which records a topic deletes. A local default must never replace one of them.
var deletionConfigs = []string{
	metadata.KafkaCleanupPolicy, retentionMs, metadata.KafkaRetentionBytes, metadata.KafkaDeleteRetention, metadata.KafkaMinCompactionLag,
}

// Copy returns all configs to set on the copy of another cluster's topic; t is nil if the copy is yet to be created. Configs that cannot
// apply are left out and listed in refused. It fails if the copy could delete records that the original keeps.
func (c Cluster) Copy(t *metadata.Topic, source map[string]Foreign, overrides map[string]string) (
	set []Change, refused []error, err error,
) {
	if _, known := source[metadata.KafkaCleanupPolicy]; !known {
		return nil, nil, invalid("the source does not report %s", metadata.KafkaCleanupPolicy)
	}
	values, p := copiedValues(source), plan{cluster: c, topic: t}
	c.settleDurability(t, values, overrides)
	maps.Copy(values, overrides)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := strings.TrimSpace(values[name])
		if err = Check(name, value); err == nil {
			err = p.set(name, value)
		}
		switch {
		case err == nil:
			set = append(set, Change{Name: name, Value: value})
		case slices.Contains(deletionConfigs, name):
			return nil, nil, err
		default:
			refused = append(refused, err)
		}
	}
	set, conflicts, err := p.dropTieringConflicts(set)
	return set, append(refused, conflicts...), err
}

// settleDurability leaves the copied values without a contradiction in themselves or with the overrides.
func (c Cluster) settleDurability(t *metadata.Topic, values, overrides map[string]string) {
	// The copy keeps the write.caching that it got from the default. That ends with the default, since the copy does not record whether
	// the value came from the source, which may have deleted it.
	flushes, _ := requestedDurability(Overrides(values), nil)
	if _, chosen := values[metadata.WriteCaching]; !chosen && !flushes && c.WriteCaching && t != nil && t.CachesWrites() {
		values[metadata.WriteCaching] = "true"
	}
	if flushes, _ := requestedDurability(Overrides(overrides), nil); flushes {
		delete(values, metadata.WriteCaching)
	}
	caching := cmp.Or(overrides[metadata.WriteCaching], values[metadata.WriteCaching])
	if (Change{Name: metadata.WriteCaching, Value: caching}).enablesCaching() { // in Redpanda, flush.ms then only bounds the loss
		maps.DeleteFunc(values, func(name, _ string) bool { return isFlushLimit(name) })
	}
}

// copiedValues selects the configs to copy, and translates the spellings of "keep forever" that [Check] refuses.
func copiedValues(source map[string]Foreign) map[string]string {
	values := map[string]string{}
	for name, config := range source {
		if !describesBrokers(name) && (config.Explicit || defaultMatters(name, config.Value)) {
			values[name] = config.Value
		}
	}
	// A source that has write.caching says with it whether it flushes, and its flush limits have defaults that mean something else.
	if _, reported := source[metadata.WriteCaching]; reported {
		maps.DeleteFunc(values, func(name, _ string) bool { return isFlushLimit(name) && !source[name].Explicit })
	}
	if values[metadata.WriteCaching] == "disabled" { // Redpanda's third value
		values[metadata.WriteCaching] = "false"
	}
	if strings.TrimSpace(source[metadata.KafkaCleanupPolicy].Value) == "" {
		values[metadata.KafkaCleanupPolicy], values[retentionMs], values[metadata.KafkaRetentionBytes] = "delete", "-1", "-1"
	}
	for name, forever := range map[string]string{
		retentionMs: "-1", metadata.KafkaRetentionBytes: "-1", metadata.KafkaDeleteRetention: unlimited,
	} {
		if number(values[name]) < 0 {
			values[name] = forever
		}
	}
	return values
}

// describesBrokers reports whether a config is about one cluster's replicas or storage tiers, and means nothing in another.
func describesBrokers(name string) bool {
	return name == minISR || strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") || isThrottle(name)
}

// defaultMatters reports whether a value that the topic inherits from its cluster would make a difference here. The segment size is
// left to follow the size limits.
func defaultMatters(name, value string) bool {
	// Any flush limit overrules this cluster's default of write.caching. That is justified only if the source flushes each write.
	switch name {
	case metadata.WriteCaching: // only a topic's own choice weakens its copy
		return false
	case flushMessages:
		return value == "1"
	case flushMs:
		return value == "0"
	case maxAhead, maxBehind: // the source enforces them until the promotion, and its default is not a property of the topic
		return false
	}
	row := find(name)
	return row != nil && row.doc != "" && name != segmentBytes && (value != row.fallback || name == retentionMs)
}

// Overrides returns the changes that set configs, sorted by name.
func Overrides(values map[string]string) (changes []Change) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, Change{Name: name, Value: values[name]})
	}
	return changes
}

// CheckOverrides validates configs that are to replace those of another cluster. Each must have an effect.
func CheckOverrides(overrides map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		if err := Check(name, overrides[name]); err != nil {
			return err
		}
		if effective, doc := find(name).effect(strings.TrimSpace(overrides[name])); !effective {
			return invalid("%s cannot be overridden. %s", name, doc)
		}
	}
	_, _, err := anyCluster.Create(Overrides(overrides))
	return err
}
