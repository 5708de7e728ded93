package wire

import "strings"

// OptWriteCaching is the topic option with which replicas acknowledge a write before they have flushed it to disk: "true" or "false".
// It can be changed at any time. Whippet servers only.
const OptWriteCaching = "write.caching"

// Durability returns the durability that is in effect for the topic's messages. It can be stronger than the option [OptDurability],
// which is only a minimum.
func (t *Topic) Durability() Durability { return t.durability(OptDurability) }

// ConsumerOffsetDurability is [Topic.Durability] for the offsets that Iggy's consumers commit.
func (t *Topic) ConsumerOffsetDurability() Durability {
	return t.durability(OptConsumerOffsetDurability)
}

func (t *Topic) durability(key string) Durability {
	if strings.EqualFold(string(t.option(OptWriteCaching).Data), "false") {
		return DurabilityPersisted
	}
	return durabilityOf(t.option(key))
}

func (t *Topic) option(key string) Value {
	if value, set := t.Options.Get(key); set {
		return value
	}
	value, _ := t.Derived.Get(key)
	return value
}
