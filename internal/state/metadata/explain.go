package metadata

import (
	"fmt"
	"math/bits"
	"net/netip"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Explanation is a decision in words for an operator.
type Explanation struct {
	Decision Decision
	// Rule names the deciding ACL or permission.
	Rule string
	// Notes say what else the outcome of a real request depends on.
	Notes []string
}

// Explain decides an operation that applies to the resource's type. An unknown user is taken as one without permissions, which is what
// the first login of an external user creates.
func (c *Catalog) Explain(user string, groups acl.Groups, address netip.Addr, op acl.Operation, named acl.Resource) (e Explanation) {
	u := c.UserByName(user)
	if u == nil {
		assumed := *c
		u = &User{ID: max(c.users.free(), RootUser+1), Name: user, Active: true}
		assumed.users, c = c.users.set(u.ID, u), &assumed
		e.Notes = append(e.Notes, "the user does not exist yet; this is the decision once it does")
	}
	who, action, r := Subject{User: u.ID, Address: address, Groups: groups}, ActionOf(named.Type, op), namedResource(named.Type, named.Name)
	if named.Type == acl.Topic {
		r = c.KafkaTopicResource(named.Name)
	}
	switch {
	case named.Type == acl.Topic && op == acl.Create:
		e.Decision = c.AuthorizeCreate(who, named.Name)
	case named.Type == acl.Topic && op == acl.Delete:
		e.Decision = c.AuthorizeDelete(who, r)
	default:
		e.Decision = c.Authorize(who, action, r)
	}
	switch e.Rule = e.Decision.String(); e.Decision.Reason {
	case Inactive:
		e.Rule = "the user is inactive"
	case ByPermission:
		if name := c.grantName(u.permissions, action.Rule, r); name != "" {
			e.Rule = name
		}
	}
	if named.Type == acl.Cluster && (e.Decision.Reason == ByPermission || e.Decision.Reason == NoMatch) {
		if rule := map[Rule]string{RuleReadServers: "read_users", RuleManageServers: "manage_users"}[action.Rule]; rule != "" {
			e.Notes = append(e.Notes, "this is the decision for nodes; for users, ACLs and quotas the permission is "+rule)
		}
	}
	return e
}

// The names of the permission flags, by bit.
var (
	globalFlagNames = []string{"manage_servers", "read_servers", "manage_users", "read_users", "manage_streams", "read_streams",
		"manage_topics", "read_topics", "poll_messages", "send_messages"}
	streamFlagNames = []string{"manage_stream", "read_stream", "manage_topics", "read_topics", "poll_messages", "send_messages"}
	topicFlagNames  = []string{"manage_topic", "read_topic", "poll_messages", "send_messages"}
)

// grantName names the widest permission that satisfies a rule, or returns "".
func (c *Catalog) grantName(p *permissions, rule Rule, r Resource) string {
	first := func(names []string, flags uint16) string { return names[bits.TrailingZeros16(flags)] }
	need := &ruleGrants[rule]
	if flags := p.global & need.global; flags != 0 {
		return "global permission " + first(globalFlagNames, flags)
	}
	for _, granted := range p.streams {
		s := c.StreamByID(granted.id)
		if granted.id != r.Stream || s == nil {
			continue
		}
		if flags := granted.flags & need.stream; flags != 0 {
			return fmt.Sprintf("permission %s on stream %q", first(streamFlagNames, uint16(flags)), s.Name)
		}
		for _, t := range granted.topics {
			if flags := t.flags & need.topic; t.id == r.Topic && flags != 0 {
				return fmt.Sprintf("permission %s on topic %q", first(topicFlagNames, uint16(flags)), r.Name)
			}
		}
	}
	return ""
}
