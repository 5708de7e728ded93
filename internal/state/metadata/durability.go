package metadata

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// WriteCaching is the topic config with which replicas acknowledge a write before they have flushed it.
const WriteCaching = wire.OptWriteCaching

// DurabilityConflict says why a request cannot ask both for flushes and for [WriteCaching].
const DurabilityConflict = "write.caching=true contradicts durability=persisted and any limit in flush.messages or flush.ms: give only one"

// CachesWrites reports whether the topic has [WriteCaching]. Nothing else weakens a topic: its option "durability" is only a minimum,
// because Iggy's clients always send it.
func (t *Topic) CachesWrites() bool { return t.Kafka.isTrue(WriteCaching) }

// DurabilityOf returns the durability that is in effect for a topic's records on all nodes.
func (c *Catalog) DurabilityOf(t *Topic) wire.Durability { return t.Durability(c.Supports) }

// Durability is [Catalog.DurabilityOf] for a cluster with the given features.
func (t *Topic) Durability(supports func(Feature) bool) wire.Durability {
	switch {
	case t.CachesWrites():
		return wire.DurabilityReplicated
	case supports(DurableTopics):
		return wire.DurabilityPersisted
	}
	return t.Config.Durability
}

// showDurability makes the options of a reply say what is in effect. Only a "replicated" that a client has sent reads back as sent. That
// is why [WriteCaching] is added to it, from which [wire.Topic.Durability] tells the truth.
func (c *Catalog) showDurability(t *Topic, entry *wire.Topic) {
	if t.CachesWrites() {
		if t.Config.Durability == wire.DurabilityPersisted {
			entry.Options = entry.Options.Clone().Set(wire.OptDurability, wire.StringValue(wire.DurabilityReplicated.String()))
		}
		return
	}
	if !c.Supports(DurableTopics) {
		return
	}
	entry.Derived = slices.Clone(entry.Derived)
	for i, o := range entry.Derived {
		if o.Key == wire.OptDurability || o.Key == wire.OptConsumerOffsetDurability {
			entry.Derived[i].Value = wire.StringValue(wire.DurabilityPersisted.String())
		}
	}
	if min(entry.Durability(), entry.ConsumerOffsetDurability()) != wire.DurabilityPersisted {
		entry.Derived = append(entry.Derived, wire.Option{Key: WriteCaching, Value: wire.StringValue("false")})
		sortOptions(entry.Derived)
	}
}

// checkDurability refuses the options of a new topic that ask both for flushes and for [WriteCaching].
func (o *topicOptions) checkDurability() error {
	if t := new(Topic).WithOptions(o.explicit, nil); t.CachesWrites() && t.Config.Durability == wire.DurabilityPersisted {
		return &StatusError{Code: wire.ErrInvalidOptionValue, Cause: &OptionError{Key: WriteCaching, Reason: DurabilityConflict}}
	}
	return nil
}

// DefaultWriteCaching reports whether this node, as the leader, gives [WriteCaching] to new topics that do not choose a durability.
func (m *Machine) DefaultWriteCaching() bool {
	return m.cfg.WriteCaching && m.Catalog().Supports(DurableTopics)
}

// CachesByDefault reports whether a new topic gets [WriteCaching] from the default.
func (m *Machine) CachesByDefault(t *Topic) bool {
	_, chosen := t.Kafka.Setting(WriteCaching)
	return m.DefaultWriteCaching() && !chosen && t.Config.Durability != wire.DurabilityPersisted && t.Kafka.Name != SchemasTopic
}

// withWriteCaching returns a copy of options or settings with [WriteCaching] turned on.
func withWriteCaching(options wire.Options) wire.Options {
	options = options.Clone().Set(WriteCaching, wire.StringValue("true"))
	sortOptions(options)
	return options
}

// addDefaultDurability stores the default in the entry, so that all nodes apply the same.
func (o *createTopic) addDefaultDurability(m *Machine) {
	stream := KafkaStream
	if s := m.current.Stream(o.stream); s != nil {
		stream = s.Name
	}
	name := cmp.Or(pinnedKafkaName(o.options.explicit), NaturalKafkaName(stream, o.name))
	t := Topic{Kafka: KafkaTopic{Name: name, Settings: o.kafkaSettings}}
	if m.CachesByDefault(t.WithOptions(o.options.explicit, nil)) {
		o.options.explicit = withWriteCaching(o.options.explicit)
	}
}

// addDefaultDurability does the same for a restore or an import. Their later entries for the topic repeat its options, and must neither
// drop the default nor give it to a topic that does not have it.
func (o *RestoreTopic) addDefaultDurability(m *Machine) {
	_, existing := m.current.Topic(wire.ID(o.Stream.ID), wire.ID(o.Topic.ID))
	if existing != nil && !existing.CachesWrites() {
		return
	}
	t := *o.Topic
	t.Kafka.Name = cmp.Or(t.Kafka.Name, NaturalKafkaName(o.Stream.Name, t.Name))
	if m.CachesByDefault(&t) {
		t.Kafka.Settings = withWriteCaching(t.Kafka.Settings)
		o.Topic = &t
	}
}
