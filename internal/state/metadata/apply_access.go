package metadata

import (
	"cmp"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// An entry is authorized when it is applied, against the state at that entry.

func (c *change) subject() Subject {
	return Subject{User: c.user, Address: c.address, Groups: c.groups}
}

// authorize makes a decision for the entry's user.
func (c *change) authorize(action Action, r Resource) bool {
	return c.accept(Check{action, r, c.catalog.Authorize(c.subject(), action, r)})
}

// accept reports whether a check allows, and otherwise keeps it for the result.
func (c *change) accept(check Check) bool {
	if !check.Decision.Allowed() {
		c.denial = new(check)
	}
	return check.Decision.Allowed()
}

// allowed authorizes the entry's own operation on a resource.
func (c *change) allowed(r Resource) bool {
	if c.op == wire.OpDeleteTopic || c.op == OpDeleteKafkaTopic {
		return c.accept(c.catalog.checkTopicOrCluster(c.subject(), ActionDeleteTopic, r))
	}
	return c.authorize(operations[c.op].action, r)
}

// mayCreateTopic authorizes a new topic of s by its Kafka name.
func (c *change) mayCreateTopic(s *Stream, topic, kafkaName string) bool {
	check := c.catalog.checkCreate(c.subject(), s.ID, kafkaName)
	// An ACL on one name must not admit its user to every stream by way of a pinned name.
	if natural := NaturalKafkaName(s.Name, topic); check.Decision.Reason == ByACL && natural != kafkaName {
		check = c.catalog.checkCreate(c.subject(), s.ID, natural)
	}
	return c.accept(check) && (!c.escapesDeny(NaturalKafkaName(s.Name, topic), kafkaName) || c.mayChangeACLs())
}

// escapesDeny reports whether a topic's Kafka name takes it out of a deny on its natural one. Iggy clients would still find it by its
// stream and name.
func (c *change) escapesDeny(natural, kafkaName string) bool {
	return c.catalog.acls.DeniesOnly(acl.Topic, natural, kafkaName)
}

func (c *change) mayChangeACLs() bool { return c.authorize(ActionManageUsers, ClusterResource()) }

// mayTakeKafkaName reports whether the user may give a Kafka name to a topic of s, by its permissions or by an ACL to create that name.
func (c *change) mayTakeKafkaName(s *Stream, name string) bool {
	return c.catalog.mayUseKafkaName(c.user, s, name) || c.accept(c.catalog.checkCreate(c.subject(), noID, name))
}

// checkRename authorizes the new names of topics, which are given with their stream as they were before. A name under other ACLs takes the
// permission to change ACLs, and not even root may take a topic out of a deny. If the result is 0, the operation must succeed.
func (c *change) checkRename(s *Stream, before ...*Topic) wire.ErrorCode {
	stream, otherACLs := c.catalog.StreamByID(s.ID), false
	for _, t := range before {
		now := stream.TopicByID(t.ID)
		moved := stream.Name != s.Name || now.Name != t.Name
		if !c.catalog.acls.SameForNames(acl.Topic, t.Kafka.Name, now.Kafka.Name) ||
			moved && c.escapesDeny(NaturalKafkaName(stream.Name, now.Name), now.Kafka.Name) {
			if !c.mayChangeACLs() {
				return wire.ErrUnauthorized
			}
			if c.catalog.Supports(v13GuardedRenames) && !c.catalog.keepsDenies(t.Kafka.Name, now.Kafka.Name) {
				return command.ErrRenameLiftsRevocation
			}
			otherACLs = true
		}
	}
	if otherACLs {
		c.leaveAllForbiddenGroups()
	}
	return 0
}

// keepsDenies reports whether every deny on a topic's Kafka name has a counterpart on another name.
func (c *Catalog) keepsDenies(name, other string) bool {
	if !c.Supports(v15GroupACLs) {
		return c.acls.KeepsUserDenies(acl.Topic, name, other)
	}
	return c.acls.KeepsDenies(acl.Topic, name, other)
}

// mayEmptyStream authorizes the deletion or purge of a stream, which a deny on any of its topics prevents. Its deletion also needs what
// that of each topic needs.
func (c *change) mayEmptyStream(s *Stream) bool {
	if !c.allowed(StreamResource(s)) {
		return false
	}
	action := Action{RuleManageStream, acl.Delete}
	for t := range s.Topics() {
		if !c.authorize(action, TopicResource(t)) ||
			c.op == wire.OpDeleteStream && !c.accept(c.catalog.checkTopicOrCluster(c.subject(), action, TopicResource(t))) {
			return false
		}
	}
	return true
}

// ConsumerResource returns the group resource that a consumer or consumer group of a topic counts as. A single consumer's number can
// equal the hash of any name, so it is unnamed.
func ConsumerResource(t *Topic, who wire.Consumer) Resource {
	name, named := who.ID.Text()
	if !named && (who.Kind == wire.ConsumerGroup || who.Kind == wire.ConsumerExternalGroup) {
		if g := t.Group(who.ID); g != nil {
			name, named = g.Name, true
		}
	}
	return Resource{acl.Resource{Type: acl.Group, Name: name, Unnamed: !named}, t.Stream, t.ID}
}

// allowedGroup authorizes the entry's operation on a consumer group, after that on its topic.
func (c *change) allowedGroup(t *Topic, group wire.Identifier) bool {
	row := &operations[c.op]
	action := Action{row.action.Rule, cmp.Or(row.onGroup, row.action.Operation)}
	return c.authorize(action, ConsumerResource(t, wire.Consumer{Kind: wire.ConsumerGroup, ID: group}))
}

// leaveForbiddenGroups removes a user's sessions from the consumer groups that it may no longer join. They could not leave by
// themselves, and would keep their partitions from the other members.
func (c *change) leaveForbiddenGroups(user uint32) {
	if !c.catalog.Supports(v8StrictAccess) {
		return
	}
	for _, client := range c.sessions.ofUser(user) {
		c.leaveIfForbidden(user, client)
	}
}

// leaveAllForbiddenGroups is leaveForbiddenGroups for all users.
func (c *change) leaveAllForbiddenGroups() {
	for s := c.sessions.oldest; s != nil; s = s.next {
		c.leaveIfForbidden(s.User, s.Client)
	}
}

// leaveIfForbidden removes a member only if no host and no group would be allowed, because sessions have neither. The node of a session
// with groups checks the rest.
func (c *change) leaveIfForbidden(user uint32, client wire.U128) {
	for _, at := range c.sessions.memberships(client) {
		for _, d := range c.catalog.decideMembership(AtAnyHost(user), at) {
			groupMayAllow := (d.Reason == NoMatch || d.Reason == Claimed) && c.sessions.find(client).HasGroups
			if !d.Allowed() && !groupMayAllow {
				c.removeMember(client, at)
				break
			}
		}
	}
}

// MayStayMember reports whether a subject could join a consumer group again. It is true if this catalog lacks the topic or the group.
func (c *Catalog) MayStayMember(who Subject, at wire.Membership) bool {
	if c.Group(wire.ID(at.StreamID), wire.ID(at.TopicID), wire.ID(at.GroupID)) == nil {
		return true
	}
	decisions := c.decideMembership(who, at)
	return decisions[0].Allowed() && decisions[1].Allowed()
}

// decideMembership returns the decisions on the topic and on the group for a join.
func (c *Catalog) decideMembership(who Subject, at wire.Membership) [2]Decision {
	join := operations[wire.OpJoinConsumerGroup].action
	t := c.StreamByID(at.StreamID).TopicByID(at.TopicID)
	group := ConsumerResource(t, wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.ID(at.GroupID)})
	return [2]Decision{c.Authorize(who, join, TopicResource(t)), c.Authorize(who, join, group)}
}

// preview returns a change with which a command can be authorized before it enters the log. It must not be applied.
func (m *Machine) preview(cmd *Command) *change {
	h := header{op: cmd.Operation, user: m.sessions.find(cmd.Client).User, address: cmd.Address, groups: cmd.Groups}
	return &change{header: h, catalog: *m.current}
}
