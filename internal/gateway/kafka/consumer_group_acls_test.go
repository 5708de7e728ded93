package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

func TestSubscriptionFollowsACLs(t *testing.T) {
	n := start(t)
	root := n.coordinator(n.dial(), "g")
	root.mustCreate("t", 2)
	root.mustCreate("u", 1)
	c := n.tenant("tenant", wire.GlobalPermissions{})
	group, onlyT := rule(acl.Allow, "tenant", acl.Read, acl.Group, "g"), rule(acl.Allow, "tenant", acl.Read, acl.Topic, "t")
	root.setACLs(group, onlyT)
	wantCode(t, "a named topic", c.consumerHeartbeat(consumerJoin("m", "u")).ErrorCode, kerr.TopicAuthorizationFailed)
	join := consumerJoin("m")
	join.SubscribedTopicRegex = new(".*")
	epoch := n.awaitAssignment(c, "m", c.consumerHeartbeat(join).MemberEpoch, 2)

	all, denyHost := rule(acl.Allow, "tenant", acl.Read, acl.Topic, acl.Wildcard), rule(acl.Deny, "tenant", acl.Read, acl.Topic, "t")
	denyHost.Host = "192.0.2.1"
	root.setACLs(group, all, denyHost)
	epoch = n.awaitAssignment(c, "m", epoch, 3)
	denyHost.Host = "127.0.0.1"
	root.setACLs(group, all, denyHost)
	n.awaitAssignment(c, "m", epoch, 1)
}
