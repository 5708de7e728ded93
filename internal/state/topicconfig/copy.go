package topicconfig

import (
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

// copiedValues selects the configs to copy, and translates the spellings of "keep forever" that [Check] refuses.
func copiedValues(source map[string]Foreign) map[string]string {
	values := map[string]string{}
	for name, config := range source {
		if !describesBrokers(name) && (config.Explicit || defaultMatters(name, config.Value)) {
			values[name] = config.Value
		}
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
	// Any flush limit makes the copy flush each write, for good. That is justified only if the source does so too.
	switch name {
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
