package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Keys of the options that package wire does not define.
const (
	OptName              = "name"
	OptUsername          = "username"
	OptStatus            = "status"
	OptResizePolicy      = "partition_resize_policy"
	OptReplicationFactor = "replication_factor"
	OptEncryptionKey     = "encryption_key"
	OptEncryptionSource  = "encryption_key_source"
)

// Values of OptResizePolicy.
const (
	resizeMutable = "mutable"
	resizeFixed   = "fixed"
)

func optionSpec(key string, kind wire.Kind, flags command.OptionFlags, description string) command.OptionSpec {
	return command.OptionSpec{OptionSpec: wire.OptionSpec{Key: key, Kind: kind, Description: description}, Flags: flags}
}

// OptionView completes replies with the options that follow from the cluster's configuration, and so are not stored.
type OptionView struct {
	// Replicas is the replication factor of a new topic that sets none.
	Replicas int
	// Topics has the replication factors of existing topics. It may be nil.
	Topics *Catalog
	// Encrypted reports whether new messages are encrypted at rest.
	Encrypted bool
}

// Of returns the view for an existing topic.
func (v OptionView) Of(stream wire.Identifier, topic uint32) OptionView {
	if v.Topics != nil && v.Topics.table.Seeded() {
		if _, t := v.Topics.Topic(stream, wire.ID(topic)); t != nil {
			v.Replicas = v.Topics.ReplicationFactor(t)
		}
	}
	return v
}

// Catalog describes the options of a scope.
func (v OptionView) Catalog(scope wire.OptionScope) []command.OptionSpec {
	switch scope {
	case wire.ScopeTopic:
		return v.topicCatalog()
	case wire.ScopeStream:
		return []command.OptionSpec{
			optionSpec(OptName, wire.KindString, command.OptionUpdatable, "Name of the stream, 1 to 255 bytes"),
			optionSpec(OptEncryptionKey, wire.KindRaw, command.OptionSecret|command.OptionCritical,
				"Not supported: all streams are encrypted with the server's key"),
			optionSpec(OptEncryptionSource, wire.KindString, command.OptionReadOnly, "server if new messages are encrypted at rest, else none"),
			optionSpec("encryption_key_fingerprint", wire.KindString, command.OptionReadOnly, "Never set: streams have no keys of their own"),
			optionSpec("encryption_kek_fingerprint", wire.KindString, command.OptionReadOnly, "Never set: streams have no keys of their own"),
		}
	case wire.ScopeUser:
		return []command.OptionSpec{
			optionSpec(OptUsername, wire.KindString, command.OptionUpdatable, "Name of the user, 3 to 50 bytes"),
			optionSpec(OptStatus, wire.KindString, command.OptionUpdatable, "active or inactive; an inactive user cannot log in"),
		}
	}
	return nil
}

func (v OptionView) topicCatalog() []command.OptionSpec {
	catalog := []command.OptionSpec{optionSpec(OptName, wire.KindString, command.OptionUpdatable, "Name of the topic, 1 to 255 bytes")}
	for _, o := range wire.TopicCatalog(wire.DefaultTopicOptions()).Entries {
		entry := command.OptionSpec{OptionSpec: o}
		if o.Key == wire.OptMessageExpiry || o.Key == wire.OptMaxTopicSize {
			entry.Flags = command.OptionUpdatable | command.OptionResettable
		}
		catalog = append(catalog, entry)
	}
	policy := optionSpec(OptResizePolicy, wire.KindString, 0, "Whether partitions may be added and deleted: mutable or fixed")
	policy.Default = []byte(resizeMutable)
	factor := optionSpec(OptReplicationFactor, wire.KindUint32, command.OptionUpdatable|command.OptionResettable,
		"Number of nodes that hold each partition, at most the number of nodes")
	factor.Default = wire.Uint32Value(uint32(v.Replicas)).Data
	pin := optionSpec(OptKafkaName, wire.KindString, command.OptionUpdatable, "Name of the topic for Kafka clients, which renames then keep")
	return append(append(catalog, policy, factor, pin), settingsCatalog()...)
}

// Stream returns the derived options of every stream.
func (v OptionView) Stream() wire.Options {
	source := "none"
	if v.Encrypted {
		source = "server"
	}
	return wire.Options{{Key: OptEncryptionSource, Value: wire.StringValue(source)}}
}

// Topic returns the derived options of a topic that has not set them.
func (v OptionView) Topic() wire.Options {
	return wire.Options{
		{Key: OptResizePolicy, Value: wire.StringValue(resizeMutable)}, {Key: OptReplicationFactor, Value: wire.Uint32Value(uint32(v.Replicas))},
	}
}

// CompleteTopic adds the derived options that a topic does not store. It does not modify the lists, which belong to the catalog.
func (v OptionView) CompleteTopic(t *wire.Topic) {
	t.Derived = slices.Clone(t.Derived)
	for _, o := range v.Topic() {
		if _, explicit := t.Options.Get(o.Key); !explicit {
			t.Derived = t.Derived.Set(o.Key, o.Value)
		}
	}
	sortOptions(t.Derived)
}

// CanonicalOptions returns a topic's options in the kinds of the catalog. [wire.UpdateTopic] stores values as they were sent.
func CanonicalOptions(stored wire.Options) wire.Options {
	canonical := slices.Clone(stored)
	for i, o := range stored {
		if value, err := parseTopicOption(o); err == nil && value.Kind != 0 {
			canonical[i].Value = value
		}
	}
	return canonical
}
