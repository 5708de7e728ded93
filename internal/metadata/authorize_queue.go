package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/acl"
)

// ResetQueue is the operation of [Catalog.CheckQueue] that restarts a queue at another offset. For ACLs it is Read, as in Kafka.
const ResetQueue = acl.Alter

// CheckQueue decides an operation on a queue, which need not exist. t is the only topic that the request concerns, or nil for all of
// the queue's; the caller authorizes t itself.
//
// ACLs see a queue as a group. If they are silent, users who may poll one of the topics may consume and describe the queue. It may be
// changed by users who manage all the topics, and by its owner while it may poll them.
func (c *Catalog) CheckQueue(who Subject, op acl.Operation, name string, t *Topic) Check {
	check := Check{Action: Action{Operation: op}, Resource: GroupResource(name)}
	if op == ResetQueue {
		check.Action.Operation = acl.Read
	}
	check.Decision = c.Authorize(who, check.Action, check.Resource)
	if check.Decision.Reason == ByOwnership && !c.managesQueues(who.User) && !c.queueAdmits(who.User, op, c.Queue(name), t) {
		check.Decision = Decision{}
	}
	return check
}

// managesQueues is true for the managers of all streams, who are the users that may create one.
func (c *Catalog) managesQueues(user uint32) bool {
	return c.Allows(user, RuleCreateStream, noID, noID)
}

// queueAdmits ignores the ACLs of topics: otherwise Read on a topic would open the queues of all its other readers.
func (c *Catalog) queueAdmits(user uint32, op acl.Operation, q *Queue, t *Topic) bool {
	var topics []topicRef
	if t != nil {
		topics = []topicRef{{t.Stream, t.ID}}
	} else if q != nil {
		topics = q.topics
	}
	switch {
	case q != nil && op != acl.Read && op != acl.Describe && op != acl.DescribeConfigs:
		return c.ownsQueue(user, q) && c.allowsAll(user, RulePoll, topics) || len(topics) > 0 && c.allowsAll(user, RuleManageTopic, topics)
	case len(topics) == 0:
		return c.users.get(user).permissions.allowSomewhere(RulePoll)
	}
	return slices.ContainsFunc(topics, func(ref topicRef) bool { return c.Allows(user, RulePoll, ref.stream, ref.topic) })
}

// mayExtendQueue decides, where ACLs are silent, whether a user may add a topic to a queue. Names are cluster-wide, so two tenants may
// choose the same: neither may come under the other's settings, or reach its dead-letter topic.
func (c *Catalog) mayExtendQueue(user uint32, q *Queue, t *Topic) bool {
	if c.ownsQueue(user, q) || c.managesQueues(user) {
		return true
	}
	return c.allowsAll(user, RulePoll, q.topics) && (c.UserOf(q.Owner) == nil || c.Allows(q.Owner.User, RulePoll, t.Stream, t.ID))
}

func (c *Catalog) ownsQueue(user uint32, q *Queue) bool {
	return q.Owner.User == user && c.UserOf(q.Owner) != nil
}

func (c *Catalog) allowsAll(user uint32, rule Rule, topics []topicRef) bool {
	return !slices.ContainsFunc(topics, func(ref topicRef) bool { return !c.Allows(user, rule, ref.stream, ref.topic) })
}
