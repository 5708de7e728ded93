package metadata

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Dead letters are sent without a token, so the sender's groups are unknown by then. If its login had a claim for groups, no group's allow
// applies to it, and every group's deny does.

// checkSenderWithoutToken refuses a user with groups as the sender of a queue whose dead letters would then not be sent.
func (c *change) checkSenderWithoutToken(q *Queue) error {
	if c.groups.IsZero() {
		return nil
	}
	u := c.catalog.UserByID(c.user)
	check := func(action Action, r Resource) error {
		if !c.catalog.Authorize(AtAnyHost(u.ID), action, r).Allowed() {
			return command.Refusef(wire.ErrUnauthorized, "dead letters are sent without a token, so the ACLs of groups do not allow them: "+
				"allow %q to %v topic %q, or set the dead-letter topic as a local user", acl.UserPrefix+u.Name, action.Operation, r.Name)
		}
		err := c.catalog.checkNoGroupDenied(action.Operation, r)
		if err != nil {
			return command.Refusef(wire.ErrUnauthorized, "%v: set the dead-letter topic as a local user", err)
		}
		return nil
	}
	for t := range c.catalog.QueueTopics(q) {
		err := check(ActionPoll, TopicResource(t))
		if err != nil {
			return err
		}
	}
	return check(ActionSend, c.catalog.deadLetterResource(q.Settings.DeadLetterTopic))
}

// checkNoGroupDenied fails if an ACL denies an operation on a topic to some group at all hosts.
func (c *Catalog) checkNoGroupDenied(op acl.Operation, topic Resource) error {
	denied := c.acls.DecideForGroups(op, topic.Resource).With(acl.Deny)
	if len(denied) > 0 {
		return command.Refusef(wire.ErrUnauthorized, "an ACL denies %v on topic %q to the group %q, and only a local user's dead "+
			"letters are known not to come from a member", op, topic.Name, denied[0])
	}
	return nil
}

// checkDeadLetterGroups is checkDeadLetterReaders for readers whose deny or allow comes from a group. Any user without credentials
// may be in any groups.
func (c *Catalog) checkDeadLetterGroups(q *Queue, source *Topic) error {
	reader, _ := c.ExposedReader(q, source)
	if reader == "" {
		return nil
	}
	return command.Refusef(wire.ErrQueueConflict, "all topics of queue %q share its dead-letter topic, and an ACL denies topic %q to %q, "+
		"who may be able to read that: deny the dead-letter topic too, or give the topic a queue with another name",
		q.Name, source.Kafka.Name, reader)
}

// ExposedReader returns the principal that causes a [DeadLetterMemberDenied], and the dead-letter topic, which must exist.
func (c *Catalog) ExposedReader(q *Queue, source *Topic) (principal string, target *Topic) {
	target = c.deadLetterTopic(q.Settings.DeadLetterTopic)
	return cmp.Or(c.exposedGroup(q, source, target), c.exposedMember(q, source, target)), target
}

// exposedGroup returns the principal of a group that is denied source but not all of a queue's topics, and whose members may read target.
func (c *Catalog) exposedGroup(q *Queue, source, target *Topic) string {
	onTarget := c.groupsReading(target)
	denied := slices.DeleteFunc(c.groupsReading(source).With(acl.Deny), func(group string) bool { return onTarget.Of(group) == acl.Deny })
	if len(denied) == 0 || !c.someMemberMayPoll(target) {
		return ""
	}
	for t := range c.QueueTopics(q) {
		onOther := c.groupsReading(t)
		for _, group := range denied {
			if onOther.Of(group) != acl.Deny {
				return acl.GroupPrefix + group
			}
		}
	}
	return ""
}

// exposedMember returns the principal of a user that is denied source but not all of a queue's topics, and whom a group may allow target.
func (c *Catalog) exposedMember(q *Queue, source, target *Topic) string {
	if len(c.groupsReading(target).With(acl.Allow)) == 0 {
		return ""
	}
	for _, name := range c.groupsReading(source).UsersWith(acl.Deny) {
		notDenied := func(t *Topic) bool {
			deciding := c.acls.Decide(acl.Client{User: name, AnyHost: true}, acl.Read, TopicResource(t).Resource)
			return deciding == nil || deciding.Permission != acl.Deny
		}
		if c.nameMayHaveGroups(name) && notDenied(target) && c.hasQueueTopic(q, notDenied) {
			return acl.UserPrefix + name
		}
	}
	return ""
}
