package iggyimport

import (
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type topicOptions struct{ explicit, derived, unsupported wire.Options }

// optionsOf converts a topic's options. It includes the source's defaults, which may differ from the target's.
func optionsOf(t *wire.Topic) (o topicOptions) {
	convert := func(listed wire.Options) (converted wire.Options) {
		for _, option := range listed {
			if flushes, err := option.Value.AsBool(); option.Key == "enforce_fsync" && err == nil { // in pre-releases of Iggy 0.9
				if flushes {
					converted = converted.Set(wire.OptDurability, wire.StringValue(wire.DurabilityPersisted.String()))
				}
			} else if value, supported := metadata.ParseIggyOption(option); !supported {
				o.unsupported = append(o.unsupported, option)
			} else if value.Kind != 0 {
				converted = converted.Set(option.Key, value)
			}
		}
		return converted
	}
	o.explicit = convert(t.Options)
	values := wire.TopicOptionsOf(o.explicit, convert(t.Derived))
	if t.MessageExpiry != 0 && t.MessageExpiry != values.MessageExpiry { // protocol 0.11 also states the limits that are in effect
		o.explicit = o.explicit.Set(wire.OptMessageExpiry, wire.Uint64Value(t.MessageExpiry))
	}
	if t.MaxTopicSize != 0 && t.MaxTopicSize != values.MaxTopicSize {
		o.explicit = o.explicit.Set(wire.OptMaxTopicSize, wire.Uint64Value(t.MaxTopicSize))
	}
	for _, spec := range wire.TopicCatalog(values).Entries {
		if _, set := o.explicit.Get(spec.Key); !set {
			o.derived = o.derived.Set(spec.Key, wire.Value{Kind: spec.Kind, Data: spec.Default})
		}
	}
	return o
}

// options returns the options of the topic's copy.
func (t *topic) options() topicOptions {
	o := optionsOf(&t.Topic)
	if t.ignoresLimits {
		o.explicit = o.explicit.Set(wire.OptMessageExpiry, wire.Uint64Value(wire.Never))
		o.explicit = o.explicit.Set(wire.OptMaxTopicSize, wire.Uint64Value(wire.Unlimited))
	}
	return o
}

// pendingCopy has no retention, because the offsets that protect unread messages arrive last.
func (t *topic) pendingCopy() *metadata.Topic {
	created := &metadata.Topic{ID: t.ID, Name: t.Name, CreatedAt: t.CreatedAt}
	for _, p := range t.partitions { // the target replaces the members
		created.Partitions = append(created.Partitions, metadata.Partition{CreatedAt: p.listed.CreatedAt, First: p.first, Members: []uint8{0}})
	}
	o := t.options()
	return markPending(created.WithGroups(t.groups).WithOptions(o.explicit, o.derived).WithSuspendedLimits(), 0)
}

// finishedCopy has the source's current options. It keeps the replication factor, and the settings that only Whippet has.
func (t *topic) finishedCopy(there *metadata.Topic) *metadata.Topic {
	o := t.options()
	done := there.WithOptions(o.explicit.Delete(metadata.OptReplicationFactor), o.derived)
	done.Derived = done.Derived.Clone().Delete(metadata.OptImportPending).Delete(metadata.OptSealSize)
	return done
}
