package topicconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Op is an operation on a config, numbered as in Kafka's protocol.
type Op uint8

// The operations. Append and Subtract edit a list.
const (
	Set Op = iota
	Delete
	Append
	Subtract
)

// Change is one operation on a config.
type Change struct {
	Name  string
	Op    Op
	Value string
}

// Create returns the options and the settings of a new topic with some configs. The error is an [*wire.Refusal].
// others are the options that the caller will add. Their expiry is what a local retention is compared with.
func (c Cluster) Create(configs []Change, others ...wire.Option) (options, settings wire.Options, err error) {
	values := map[string]string{}
	for _, config := range configs { // as in Kafka, the last of a repeated name counts
		if err := edit(values, config); err != nil {
			return nil, nil, err
		}
	}
	if err := CheckDurability(Overrides(values), others); err != nil {
		return nil, nil, err
	}
	p := plan{cluster: c, others: others}
	err = p.build(nil, values)
	return p.change.Set, p.change.Settings, err
}

// Alter returns the operation that applies changes to a topic, without its target. With replace, all configs that the changes do not
// set are deleted. The error is an [*wire.Refusal].
func (c Cluster) Alter(t *metadata.Topic, changes []Change, replace bool) (metadata.ConfigureKafkaTopic, error) {
	before, after := map[string]string{}, map[string]string{}
	for i := range table {
		if value, set := c.explicitValue(t, table[i].name); set {
			before[table[i].name] = value
		}
	}
	if !replace {
		maps.Copy(after, before)
	}
	seen := map[string]bool{}
	for _, change := range changes {
		if seen[change.Name] {
			return metadata.ConfigureKafkaTopic{}, command.Refusef(wire.ErrInvalidCommand, "the request changes %.100s more than once", change.Name)
		}
		seen[change.Name] = true
		if err := edit(after, change); err != nil {
			return metadata.ConfigureKafkaTopic{}, err
		}
	}
	if err := CheckDurability(changes, nil); err != nil {
		return metadata.ConfigureKafkaTopic{}, err
	}
	if t.CachesWrites() && slices.ContainsFunc(changes, Change.limitsFlushes) && !seen[metadata.WriteCaching] {
		delete(after, metadata.WriteCaching)
	}
	c.inherit(before, after)
	if seen[minISR] { // what is stored may differ from what is reported
		before[minISR] = ""
	}
	p := plan{cluster: c, topic: t, change: metadata.ConfigureKafkaTopic{Settings: t.Kafka.Settings.Clone()}}
	err := p.build(before, after)
	return p.change, err
}

// inherit gives each deleted config the node's default, as in Kafka. The table's default could turn a compacted topic into one that
// retention deletes.
func (c Cluster) inherit(before, after map[string]string) {
	for name := range before {
		_, kept := after[name]
		if value, ok := c.inheritedValue(name); ok && !kept {
			after[name] = value
		}
	}
}

// inheritedValue returns the node's default that replaces a deleted config. Durability and tiering have none: a deletion must not weaken a
// topic, and must be able to end its tiering.
func (c Cluster) inheritedValue(name string) (value string, ok bool) {
	value, ok = c.Inherited[name]
	return strings.TrimSpace(value), ok && !isFlushLimit(name) && name != metadata.WriteCaching && !metadata.IsTieringSetting(name)
}

// edit applies a change to the configs that are set. It validates the result.
func edit(values map[string]string, change Change) error {
	row := find(change.Name)
	switch value := strings.TrimSpace(change.Value); {
	case change.Op == Delete: // even if it is unknown: MirrorMaker deletes every config that has its default at the source, of any release
		delete(values, change.Name)
		return nil
	case row == nil:
		return unknown(change.Name)
	case change.Op == Set:
		values[row.name] = value
	case change.Op != Append && change.Op != Subtract:
		return command.Refusef(wire.ErrInvalidCommand, "unknown operation %d on %s", change.Op, row.name)
	case row.kind != List:
		return invalid("%s is not a list", row.name)
	default:
		list, set := values[row.name]
		if !set {
			list = row.fallback
		}
		values[row.name] = editList(list, value, change.Op == Append)
	}
	return Check(row.name, values[row.name])
}

// editList adds the items of one comma-separated list to another, or removes them. It stops at a length that no config may have.
func editList(list, items string, add bool) string {
	separator := func(r rune) bool { return r == ',' || r == ' ' }
	have := strings.FieldsFunc(list, separator)
	for item := range strings.FieldsFuncSeq(items, separator) {
		if !add {
			have = slices.DeleteFunc(have, func(other string) bool { return other == item })
		} else if len(have) <= maxValue && !slices.Contains(have, item) {
			have = append(have, item)
		}
	}
	return strings.Join(have, ",")
}
