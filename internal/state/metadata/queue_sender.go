package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Dead letters are sent with the permissions of the user who set their topic. Revoking those stops them, because the user could otherwise
// still read or write through the queue. The end of the account does not:
//
//   - The permissions of an inactive user continue to apply.
//   - The deletion of the user leaves the queue a grant for what it was allowed at that moment: its present topics, and that very
//     dead-letter topic. So no record reaches a topic that it could not reach before.

// grantFor returns the [Queue.DeadLetterSender] that stands for a grant. It identifies the dead-letter topic by its creation time, which
// survives a rename and a restore.
func grantFor(target *Topic) Actor { return Actor{User: NoUser, CreatedAt: target.CreatedAt} }

// DeadLetterUser returns the id under which a queue's dead letters are appended.
func (q *Queue) DeadLetterUser() uint32 {
	if q.DeadLetterSender.User == NoUser {
		return RootUser
	}
	return q.DeadLetterSender.User
}

// checkDeadLetterSender authorizes the dead letters of one of a queue's topics.
func (c *Catalog) checkDeadLetterSender(q *Queue, source *Topic) error {
	name := q.Settings.DeadLetterTopic
	target := c.deadLetterTopic(name)
	u := c.UserOf(q.DeadLetterSender)
	switch {
	case q.DeadLetterSender == Actor{}:
		return command.Refusef(wire.ErrUnauthorized, "the dead-letter topic %q was set in another cluster: set it again", name)
	case target != nil && q.DeadLetterSender == grantFor(target):
		return nil
	case u == nil:
		return command.Refusef(wire.ErrUnauthorized, "the user who set the dead-letter topic %q has been deleted: set it again", name)
	case !u.Active && !c.Supports(LastingQueues):
		return command.Refusef(wire.ErrUnauthorized, "user %q, who set the dead-letter topic %q, is inactive", u.Name, name)
	}
	access := c.withActiveUser(u)
	switch {
	case !access.Authorize(AtAnyHost(u.ID), ActionPoll, TopicResource(source)).Allowed():
		return command.Refusef(wire.ErrUnauthorized, "user %q, who set the dead-letter topic, may not read topic %q", u.Name, source.Name)
	case !access.Authorize(AtAnyHost(u.ID), ActionSend, c.deadLetterResource(name)).Allowed():
		return command.Refusef(wire.ErrUnauthorized, "user %q may not send to the dead-letter topic %q", u.Name, name)
	}
	return nil
}

// withActiveUser returns a catalog in which u is active. It must not be published.
func (c *Catalog) withActiveUser(u *User) *Catalog {
	if u.Active {
		return c
	}
	active := *u
	active.Active = true
	next := *c
	next.users = c.users.set(u.ID, &active)
	return &next
}

// grantDeadLetters gives a grant to the queues that can send dead letters as a user who is about to be deleted.
func (c *change) grantDeadLetters(u *User) {
	cat := &c.catalog
	if !cat.Supports(LastingQueues) {
		return
	}
	queues := slices.Clone(cat.queues)
	for i, q := range queues {
		if cat.UserOf(q.DeadLetterSender) != u || q.Settings.DeadLetterTopic == "" {
			continue
		}
		target, err := cat.usableDeadLetterTopic(q)
		if err != nil || cat.hasQueueTopic(q, func(t *Topic) bool { return cat.checkDeadLetterSender(q, t) != nil }) {
			continue
		}
		next := *q
		next.DeadLetterSender = grantFor(target)
		queues[i] = &next
	}
	cat.queues = queues
}

// endGrant is for an unpublished queue that gets another topic, which a grant does not cover.
func (q *Queue) endGrant() {
	if q.DeadLetterSender.User == NoUser {
		q.DeadLetterSender.CreatedAt = 0
	}
}
