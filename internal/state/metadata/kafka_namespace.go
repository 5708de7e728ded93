package metadata

import "strings"

// inKafkaNamespace reports whether a Kafka name begins with the prefix of a stream's topics. [KafkaStream] has no prefix.
func inKafkaNamespace(stream, name string) bool {
	return stream != KafkaStream && strings.HasPrefix(name, NaturalKafkaName(stream, ""))
}

// mayEnterNamespaces reports whether a user may create topics in all streams but own whose prefix a name has, and whether there are any.
func (c *Catalog) mayEnterNamespaces(user, own uint32, name string) (allowed, found bool) {
	if !strings.Contains(name, ".") {
		return true, false
	}
	for s := range c.Streams() {
		if s.ID != own && inKafkaNamespace(s.Name, name) {
			if found = true; !c.Allows(user, RuleCreateTopic, s.ID, 0) {
				return false, true
			}
		}
	}
	return true, found
}

// mayUseKafkaName reports whether a user may give a Kafka name to a topic of s.
func (c *Catalog) mayUseKafkaName(user uint32, s *Stream, name string) bool {
	if !c.Supports(v11KafkaNamespaces) || inKafkaNamespace(s.Name, name) {
		return true
	}
	if allowed, found := c.mayEnterNamespaces(user, s.ID, name); found || s.Name == KafkaStream {
		return allowed
	}
	plain := c.streams.free()
	if kafka := c.streamNames.get(KafkaStream); kafka != nil {
		plain = kafka.ID
	}
	return c.Allows(user, RuleCreateTopic, plain, 0)
}

// mayRenameStream reports whether a user may have the Kafka names that follow from a new name of a stream.
func (c *Catalog) mayRenameStream(user uint32, old, renamed *Stream) bool {
	switch {
	case !c.Supports(v11KafkaNamespaces) || old.Name == renamed.Name:
		return true
	case renamed.Name == KafkaStream:
		return c.Allows(user, RuleCreateStream, 0, 0)
	}
	for t := range old.Topics() {
		// Such a name stays in the old namespace, which a later stream may get.
		if pinned := pinnedKafkaName(t.Explicit); inKafkaNamespace(old.Name, pinned) && !c.mayUseKafkaName(user, renamed, pinned) {
			return false
		}
	}
	allowed, _ := c.mayEnterNamespaces(user, old.ID, NaturalKafkaName(renamed.Name, ""))
	return allowed
}
