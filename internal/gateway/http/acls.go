package http

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// defaultAccessPage is the number of ACLs or quotas in a response without a limit.
const defaultAccessPage = 1000

// answerAccess has the broker answer a command for ACLs or quotas, and responds with the view of its reply, or with the refusal in it.
func answerAccess[R wire.Reply](c *call, q wire.Request, view func(R) (any, wire.Refusal)) error {
	for name, values := range c.values {
		if !utf8.ValidString(values[0]) {
			c.badRequest("the query parameter %.100q is not UTF-8", name)
		}
	}
	reply, err := ask[R](c, q)
	if err != nil {
		return err
	}
	body, refusal := view(reply)
	if err := refusal.Err(); err != nil {
		return err
	}
	return c.json(body)
}

// aclFilter reads a filter from the query, which may also have the other parameters. An empty value is refused: it would match everything.
func (c *call) aclFilter(others ...string) wire.ACL {
	var f wire.ACL
	names := []string{"resource_type", "pattern_type", "name", "principal", "host", "operation", "permission"}
	c.refuseUnknown(append(names, others...)...)
	for i, field := range []*string{&f.ResourceType, &f.PatternType, &f.Name, &f.Principal, &f.Host, &f.Operation, &f.Permission} {
		if *field = c.values.Get(names[i]); *field == "" && c.values.Has(names[i]) {
			c.badRequest("%s is empty; omit it to match everything", names[i])
		}
	}
	return f
}

func (c *call) accessPage() wire.AccessPage {
	limit := c.query("limit", 32, defaultAccessPage)
	if limit < 1 || limit > wire.MaxAccessList {
		c.badRequest("limit must be 1 to %d, got %d", wire.MaxAccessList, limit)
	}
	return wire.AccessPage{Limit: uint32(limit), Search: c.values.Get("search"), After: c.values.Get("after")}
}

func listACLs(c *call) error {
	q := &wire.ListACLs{Filter: c.aclFilter("search", "after", "limit"), Page: c.accessPage()}
	return answerAccess(c, q, func(l *wire.ACLs) (any, wire.Refusal) { return apijson.ACLListOf(l), l.Refusal })
}

func createACLs(c *call) error {
	var b struct {
		ACLs    []apijson.ACL
		DryRun  bool `json:"dry_run"`
		Lenient bool
	}
	c.refuseUnknown()
	c.body(&b, "acls")
	q := &wire.CreateACLs{DryRun: b.DryRun, Lenient: b.Lenient}
	for _, a := range b.ACLs {
		a.PatternType, a.Host = cmp.Or(a.PatternType, acl.Literal.String()), cmp.Or(a.Host, acl.Wildcard)
		if strings.EqualFold(a.ResourceType, acl.Cluster.String()) {
			a.Name = cmp.Or(a.Name, acl.ClusterName)
		}
		q.ACLs = append(q.ACLs, wire.ACL(a))
	}
	return answerAccess(c, q, func(r *wire.AccessChange) (any, wire.Refusal) {
		return map[string]uint32{"created": r.Count}, r.Refusal
	})
}

func deleteACLs(c *call) error {
	filter := c.aclFilter("all")
	parsed, err := acl.ParseFilter(filter)
	if all := c.boolQuery("all", false); err == nil && all != parsed.SelectsAll() {
		c.badRequest("give either a filter, or all=true to delete every ACL")
	}
	return answerAccess(c, &wire.DeleteACLs{Filters: []wire.ACL{filter}}, func(r *wire.AccessChange) (any, wire.Refusal) {
		return map[string]uint32{"deleted": r.Count}, r.Refusal
	})
}

func checkAccess(c *call) error {
	memberOf := c.values["member_of"]
	c.values.Del("member_of") // it alone may be repeated
	c.refuseUnknown("user", "host", "operation", "resource_type", "name", "member_of")
	var groups []string
	for _, given := range memberOf {
		name := strings.TrimPrefix(given, acl.GroupPrefix)
		if name == "" || strings.Contains(name, "\n") {
			c.badRequest("member_of must be the name of one group, got %q", given)
		}
		groups = append(groups, name)
	}
	q := &wire.CheckAccess{
		User: c.required("user"), Host: c.values.Get("host"), Operation: c.required("operation"),
		ResourceType: c.required("resource_type"), Name: c.values.Get("name"), Groups: strings.Join(groups, "\n"),
	}
	return answerAccess(c, q, func(d *wire.AccessDecision) (any, wire.Refusal) { return apijson.AccessDecisionOf(d), d.Refusal })
}
