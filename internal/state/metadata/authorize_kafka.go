package metadata

import "github.com/whippetmq/whippet/internal/auth/acl"

// Actions on a topic that only Kafka's API distinguishes.
var (
	// ActionReadOffsets reads a partition's offsets, or those that a group has committed.
	ActionReadOffsets     = Action{RulePoll, acl.Describe}
	ActionDescribeConfigs = Action{RulePollRouting, acl.DescribeConfigs}
)

// CoordinatedResource returns a Kafka group or a transactional id.
func CoordinatedResource(r acl.Resource) Resource { return namedResource(r.Type, r.Name) }

// AtAnyHost returns a user whose address is not known, and who is allowed what the ACLs allow from some host.
func AtAnyHost(user uint32) Subject { return Subject{User: user, anyHost: true} }

// CheckProducerID decides whether a producer without a transactional id gets a producer id. Once there are ACLs, that needs the cluster's
// IdempotentWrite, or permission to write to some topic.
func (c *Catalog) CheckProducerID(who Subject) Check {
	check := Check{Action: ActionOf(acl.Cluster, acl.IdempotentWrite), Resource: ClusterResource()}
	check.Decision = c.Authorize(who, check.Action, check.Resource)
	if check.Decision.Allowed() || check.Decision.Reason == Inactive {
		return check
	}
	if c.acls == nil || c.users.get(who.User).permissions.allowSomewhere(RuleSend) {
		check.Decision = Decision{Reason: ByPermission}
	} else if allow := c.acls.AllowsSome(c.ACLClient(who), acl.Write, acl.Topic); allow != nil {
		check.Decision = Decision{ByACL, allow}
	}
	return check
}
