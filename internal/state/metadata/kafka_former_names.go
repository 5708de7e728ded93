package metadata

import "slices"

// A producer that still uses the name of a renamed topic would create that name again, and write to a topic that nobody reads. So a topic
// keeps its former Kafka names, which are not created automatically. It loses one when any topic gets that name, and all when it is
// deleted.
//
// Catalog.formerNames says which topic has a former name. KafkaTopic.former only gives their order, and may still list lost ones, so that
// taking a name changes no other topic.

// maxFormerNames is how many former names a topic keeps.
const maxFormerNames = 8

// RenamedKafkaTopic finds a topic by one of its former Kafka names; nil when there is none.
func (c *Catalog) RenamedKafkaTopic(name string) *Topic {
	ref := c.formerNames.get(name)
	if ref == nil {
		return nil
	}
	return c.streams.get(ref.stream).topics.get(ref.topic)
}

// FormerKafkaNames returns a new list with the former Kafka names of a topic, oldest first.
func (c *Catalog) FormerKafkaNames(t *Topic) []string {
	return slices.DeleteFunc(slices.Clone(t.Kafka.former), func(name string) bool {
		ref := c.formerNames.get(name)
		return ref == nil || *ref != topicRef{t.Stream, t.ID}
	})
}

// addFormerName returns false if the name is a current or former one already. The catalog and t must not be published yet.
func (c *Catalog) addFormerName(t *Topic, name string) bool {
	if c.kafkaNames.get(name) != nil || c.formerNames.get(name) != nil {
		return false
	}
	names := append(c.FormerKafkaNames(t), name)
	if len(names) > maxFormerNames {
		c.formerNames, names = c.formerNames.remove(names[0]), names[1:]
	}
	c.formerNames, t.Kafka.former = c.formerNames.set(name, &topicRef{t.Stream, t.ID}), names
	return true
}

func (c *change) releaseFormerNames(t *Topic) {
	for _, name := range c.catalog.FormerKafkaNames(t) {
		c.catalog.formerNames = c.catalog.formerNames.remove(name)
	}
}

func appendFormerNames(dst []byte, names []string) []byte {
	dst = le.AppendUint32(dst, uint32(len(names)))
	for _, name := range names {
		dst = appendText(dst, name)
	}
	return dst
}

func (r *reader) formerNames() (names []string) {
	n := r.count(5)
	if n > maxFormerNames {
		r.Failf("%d former Kafka names", n)
	}
	for i := 0; i < n && r.OK(); i++ {
		names = append(names, r.kafkaName())
	}
	return names
}
