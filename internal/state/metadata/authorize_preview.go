package metadata

import (
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

// Preview makes the access decisions that applying an entry would make, without an entry.
type Preview struct{ c *change }

// Preview returns the decisions on a user's operation.
func (c *Catalog) Preview(who Subject, op wire.Operation) Preview {
	return Preview{&change{header: header{op: op, user: who.User, address: who.Address, groups: who.Groups}, catalog: *c}}
}

// AllowsStream decides an operation on a stream.
func (p Preview) AllowsStream(s *Stream) bool {
	if p.c.op == wire.OpDeleteStream || p.c.op == wire.OpPurgeStream {
		return p.c.mayEmptyStream(s)
	}
	return p.c.allowed(StreamResource(s))
}

// AllowsTopic decides an operation on a topic.
func (p Preview) AllowsTopic(t *Topic) bool { return p.c.allowed(TopicResource(t)) }

// AllowsGroup decides an operation on a consumer group of a topic.
func (p Preview) AllowsGroup(t *Topic, name string) bool {
	return p.AllowsTopic(t) && p.c.allowedGroup(t, wire.Name(name))
}

// MayCreateSomeTopic reports whether there is a name under which a user may create a topic in s or, if s is nil, by its Kafka name.
func (c *Catalog) MayCreateSomeTopic(who Subject, s *Stream) bool {
	if s != nil {
		p := c.Preview(who, wire.OpCreateTopicWithAssignments)
		return c.ForSomeName(who, acl.Topic, func(name string) bool {
			name = strings.TrimPrefix(name, NaturalKafkaName(s.Name, ""))
			return p.c.mayCreateTopic(s, name, NaturalKafkaName(s.Name, name))
		})
	}
	allowed := func(name string) bool { return c.AuthorizeCreate(who, name).Allowed() }
	for s := range c.Streams() {
		if allowed(NaturalKafkaName(s.Name, arbitraryName)) {
			return true
		}
	}
	return c.ForSomeName(who, acl.Topic, allowed)
}

// arbitraryName stands for the names that no ACL mentions.
const arbitraryName = "0-any-name"

// ForSomeName reports whether a decision allows a name that the user has yet to choose. It tries an arbitrary one, and one for each of
// the allow ACLs of the user and its groups.
func (c *Catalog) ForSomeName(who Subject, t acl.ResourceType, allowed func(name string) bool) bool {
	if allowed(arbitraryName) {
		return true
	}
	for b := range c.acls.Allows(c.ACLClient(who), t) {
		if b.Pattern == acl.Prefixed {
			b.Name += arbitraryName
		}
		if allowed(b.Name) {
			return true
		}
	}
	return false
}
