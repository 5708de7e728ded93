package metadata

import (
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
	for _, group := range c.acls.GroupsWith(acl.Deny, op, topic.Resource) {
		if c.acls.DecideForGroups(group, op, topic.Resource) == acl.Deny {
			return command.Refusef(wire.ErrUnauthorized, "an ACL denies %v on topic %q to the group %q, and only a local user's dead "+
				"letters are known not to come from a member", op, topic.Name, group.Names()[0])
		}
	}
	return nil
}

// checkDeadLetterGroups is checkDeadLetterReaders for readers that are groups. It refuses only changes, so that an ACL which was stored
// before an upgrade stops no dead letters.
func (c *Catalog) checkDeadLetterGroups(q *Queue, source *Topic) error {
	target := c.deadLetterTopic(q.Settings.DeadLetterTopic)
	if !c.Supports(GroupACLs) || target == nil || !q.Settings.CopyDeadLetters {
		return nil
	}
	for _, group := range c.acls.GroupsWith(acl.Deny, acl.Read, TopicResource(source).Resource) {
		read := func(t *Topic) acl.Permission {
			return c.acls.DecideForGroups(group, acl.Read, TopicResource(t).Resource)
		}
		notDenied := func(ref topicRef) bool { return read(c.queueTopic(ref)) != acl.Deny }
		if read(source) == acl.Deny && read(target) == acl.Allow && slices.ContainsFunc(q.topics, notDenied) {
			return command.Refusef(wire.ErrQueueConflict, "all topics of queue %q share its dead-letter topic, and an ACL denies topic %q "+
				"to a group that may read that: give the topic a queue with another name", q.Name, source.Kafka.Name)
		}
	}
	return nil
}
