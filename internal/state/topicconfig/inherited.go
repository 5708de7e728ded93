package topicconfig

import (
	"cmp"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// DefaultsHistory has the values that the defaults of retention and compaction have had, as name=value, oldest first.
//
// A topic stores the defaults of its creation like its own configs, so a value that was once a default is only probably inherited. It may
// therefore follow a new default that keeps more records, but never one that could delete any.
type DefaultsHistory []string

// Record returns the history with the current defaults, and those of them that have changed. A missing one has the table's default.
func (h DefaultsHistory) Record(defaults map[string]string) (next DefaultsHistory, changed []Change) {
	next = slices.Clone(h)
	for _, name := range []string{
		metadata.KafkaCleanupPolicy, metadata.KafkaRetentionBytes, retentionMs,
		metadata.KafkaDeleteRetention, metadata.KafkaMaxCompactionLag, metadata.KafkaMinCompactionLag,
	} {
		value, last := cmp.Or(defaults[name], find(name).fallback), ""
		for _, entry := range h {
			if old, ok := strings.CutPrefix(entry, name+"="); ok {
				last = old
			}
		}
		if value != last {
			next, changed = append(next, name+"="+value), append(changed, Change{Name: name, Value: value})
		}
	}
	return next, changed
}

// Follow selects the changed defaults for which a topic has an earlier one. Those in raised keep more records, and the others may not.
func (h DefaultsHistory) Follow(configs []Entry, changed []Change) (raised, others []Change) {
	for _, change := range changed {
		value := configs[slices.IndexFunc(configs, func(e Entry) bool { return e.Name == change.Name })].Value
		switch {
		case value == change.Value || !slices.Contains(h, change.Name+"="+value):
		case change.Name != metadata.KafkaCleanupPolicy && uint64(number(change.Value)) > uint64(number(value)): // -1 is the highest
			raised = append(raised, change)
		default:
			others = append(others, change)
		}
	}
	return raised, others
}
