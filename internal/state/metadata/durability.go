package metadata

import "github.com/whippetmq/whippet/wire"

// WriteCaching is the topic config with which replicas acknowledge a write before they have flushed it.
const WriteCaching = "write.caching"

// CachesWrites reports whether the topic has [WriteCaching]. Nothing else weakens a topic: its option "durability" is only a minimum,
// because Iggy's clients always send it.
func (t *Topic) CachesWrites() bool { return t.Kafka.isTrue(WriteCaching) }

// DurabilityOf returns the durability that is in effect for a topic's records on all nodes.
func (c *Catalog) DurabilityOf(t *Topic) wire.Durability {
	switch {
	case t.CachesWrites():
		return wire.DurabilityReplicated
	case c.Supports(DurableTopics):
		return wire.DurabilityPersisted
	}
	return t.Config.Durability
}
