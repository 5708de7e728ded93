package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// aclCmd groups the commands for access control lists.
type aclCmd struct {
	List   aclListCmd   `cmd:"" name:"list" aliases:"l,ls" help:"List ACLs."`
	Add    aclAddCmd    `cmd:"" name:"add" aliases:"create" help:"Allow or deny operations on topics, groups, transactional ids or the cluster."`
	Remove aclRemoveCmd `cmd:"" name:"remove" aliases:"delete,rm" help:"Remove ACLs."`
	Check  aclCheckCmd  `cmd:"" name:"check" help:"Show whether a user may perform an operation, and the deciding rule."`
	Import aclImportCmd `cmd:"" name:"import" help:"Add the ACLs in the output of kafka-acls.sh --list."`
}

// accessFailed explains why a command for ACLs or quotas failed.
func accessFailed(err error, action string) error {
	if _, refused := errors.AsType[*wire.Refusal](err); refused {
		return &advisedError{text: failed(err, "%s", action).Error()}
	}
	return failed(needsKafkaNames(err), "%s", action)
}

func aclSheet(list []wire.ACL) output.Sheet {
	sheet := output.Sheet{
		Header: []string{"Resource", "Pattern", "Name", "Principal", "Host", "Operation", "Permission"}, Doc: apijson.ACLsOf(list),
	}
	for _, a := range list {
		sheet.Rows = append(sheet.Rows, []string{
			a.ResourceType, a.PatternType, idText(a.Name), idText(a.Principal), idText(a.Host), a.Operation, a.Permission,
		})
	}
	return sheet
}

// showACLs prints the ACLs of a change, before the line with its result.
func (inv *invocation) showACLs(list []wire.ACL) {
	if !inv.out.JSON {
		inv.out.Sheet(aclSheet(list))
	}
}

// aclSelection are the flags that select existing ACLs.
type aclSelection struct {
	Principals []string `name:"principal" sep:"none" placeholder:"USER" help:"User or Group:NAME that is allowed or denied."`
	aclFlags   `embed:""`
}

// findACLs returns the ACLs that any filter selects.
func (inv *invocation) findACLs(filters []acl.Filter) (found []wire.ACL, _ error) {
	conn, err := inv.connect()
	if err != nil {
		return nil, err
	}
	seen := map[wire.ACL]bool{}
	for _, f := range filters {
		list, err := conn.ACLs(inv.ctx, f.Wire())
		if err != nil {
			return nil, accessFailed(err, "list ACLs")
		}
		for _, a := range list {
			if !seen[a] {
				seen[a], found = true, append(found, a)
			}
		}
	}
	return found, nil
}

type aclListCmd struct {
	aclSelection `embed:""`
	listMode     `embed:""`
}

// Help says how names are matched.
func (*aclListCmd) Help() string {
	return "Without flags it lists all ACLs. A resource name also selects the prefixed and wildcard ACLs that cover it."
}

// Run lists the ACLs.
func (c *aclListCmd) Run(inv *invocation) error {
	filters, err := c.filters(acl.Match, c.Principals...)
	if err != nil {
		return err
	}
	list, err := inv.findACLs(filters)
	if err != nil {
		return err
	}
	sheet := aclSheet(list)
	if sheet.List = c.list(); inv.out.Terse {
		sheet.None = "No ACLs found."
	}
	inv.out.Sheet(sheet)
	return nil
}

type aclAddCmd struct {
	aclFlags `embed:""`
	DryRun   bool `name:"dry-run" help:"Show the ACLs without adding them."`
}

// Help gives the defaults and an example.
func (*aclAddCmd) Help() string {
	return "Names are literal and all hosts match, unless the flags say otherwise. A deny overrides other ACLs and permissions."
}

// Run adds the ACLs.
func (c *aclAddCmd) Run(inv *invocation) error {
	list, err := (*spec.ACL)(&c.aclFlags).Bindings()
	if err != nil {
		return badUsage("%v", err)
	}
	created, err := inv.createACLs(wire.CreateACLs{ACLs: list, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	inv.showACLs(list)
	inv.reportCreatedACLs(created, len(list), c.DryRun)
	return nil
}

func (inv *invocation) createACLs(req wire.CreateACLs) (int, error) {
	conn, err := inv.connect()
	if err != nil {
		return 0, err
	}
	defer inv.watchNewACLs(req)()
	created, err := conn.CreateACLs(inv.ctx, req)
	if err != nil {
		return 0, accessFailed(err, "add the ACLs")
	}
	return created, nil
}

func (inv *invocation) reportCreatedACLs(created, given int, dryRun bool) {
	text := "Added "
	if dryRun {
		text = "Would add "
	}
	if text += plural(uint32(created), "ACL"); given > created {
		text += fmt.Sprintf(" (%d already existed)", given-created)
	}
	inv.out.Done(struct {
		Created  int  `json:"created"`
		Existing int  `json:"existing"`
		DryRun   bool `json:"dry_run,omitempty"`
	}{created, given - created, dryRun}, "%s", text)
}

type aclRemoveCmd struct {
	aclSelection `embed:""`
	All          bool `name:"all" help:"Remove every ACL."`
	DryRun       bool `name:"dry-run" help:"Show the ACLs without removing them."`
	confirmFlag  `embed:""`
}

// Help says what omitted flags mean.
func (*aclRemoveCmd) Help() string {
	return "An omitted principal, host, operation or resource matches every one. Resource names are literal unless --pattern says otherwise."
}

// Run removes exactly the ACLs that it has shown.
func (c *aclRemoveCmd) Run(inv *invocation) error {
	filters, err := c.filters(acl.Literal, c.Principals...)
	if err != nil {
		return err
	}
	if c.All != slices.ContainsFunc(filters, acl.Filter.SelectsAll) {
		return badUsage("either select ACLs with flags such as --principal and --topic, or pass --all")
	}
	list, err := inv.findACLs(filters)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		inv.out.NotFound("ACL", "No ACL matches")
		return nil
	}
	inv.showACLs(list)
	deleted, verb := len(list), "Would remove"
	if !c.DryRun {
		if err := c.confirm(inv, "Remove %s?", plural(uint32(len(list)), "ACL")); err != nil {
			return err
		}
		reportQueues := inv.watchDeadLetters()
		if deleted, err = inv.conn.DeleteACLs(inv.ctx, list...); err != nil {
			return accessFailed(err, "remove the ACLs")
		}
		reportQueues()
		verb = "Removed"
	}
	inv.out.Done(struct {
		Deleted int           `json:"deleted"`
		DryRun  bool          `json:"dry_run,omitempty"`
		ACLs    []apijson.ACL `json:"acls"`
	}{deleted, c.DryRun, apijson.ACLsOf(list)}, "%s %s", verb, plural(uint32(deleted), "ACL"))
	return nil
}

type aclCheckCmd struct {
	User      string   `arg:"" name:"username" help:"Name of the user, with or without User:."`
	Operation string   `arg:"" name:"operation" help:"read, write, create, delete, alter, describe, describe-configs, alter-configs or idempotent-write."`
	Resource  string   `arg:"" name:"resource" help:"topic:NAME, group:NAME, transactional-id:ID or cluster."`
	Host      string   `name:"host" placeholder:"IP" help:"The client's address. Default: one that no ACL names."`
	MemberOf  []string `name:"member-of" sep:"none" placeholder:"GROUP" help:"A group in the user's token, with or without Group:. Repeatable."`
}

// Help gives the exit codes.
func (*aclCheckCmd) Help() string {
	return "The exit code is 0 if the operation is allowed, and 1 if it is denied. Neither the user nor the resource has to exist."
}

// Run prints the decision.
func (c *aclCheckCmd) Run(inv *invocation) error {
	q := wire.CheckAccess{User: strings.TrimPrefix(c.User, acl.UserPrefix), Host: c.Host, Operation: c.Operation}
	q.ResourceType, q.Name, _ = strings.Cut(c.Resource, ":")
	if t, err := acl.ParseResourceType(q.ResourceType); err != nil || q.Name == "" && t != acl.Cluster {
		return badUsage("the resource must be topic:NAME, group:NAME, transactional-id:ID or cluster, not %q", c.Resource)
	}
	if _, err := acl.ParseOperation(q.Operation); err != nil {
		return badUsage("%v", err)
	}
	if strings.HasPrefix(c.User, acl.GroupPrefix) {
		inv.warn("%q is taken as the name of a user; name groups with --member-of", c.User)
	}
	var groups []string
	for _, given := range c.MemberOf {
		name := strings.TrimPrefix(given, acl.GroupPrefix)
		if name == "" || strings.Contains(name, "\n") {
			return badUsage("--member-of needs the name of one group, not %q", given)
		}
		groups = append(groups, name)
	}
	q.Groups = strings.Join(groups, "\n")
	if wire.Validate(&q) != nil {
		return badUsage("the arguments must be UTF-8")
	}
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	d, err := conn.CheckAccess(inv.ctx, q)
	if err != nil {
		return accessFailed(err, "check the access")
	}
	inv.out.Document(apijson.AccessDecisionOf(d))
	verdict := "Denied"
	if d.Allowed {
		verdict = "Allowed"
	}
	inv.out.Line("%s: %s", verdict, d.Reason)
	for _, note := range d.Notes {
		inv.out.Line("Note: %s", note)
	}
	if !d.Allowed {
		return cmp.Or(inv.out.Err(), errNegative)
	}
	return nil
}

// errNegative ends a command that has printed a negative answer: it exits with 1 and reports no error.
var errNegative = errors.New("the answer is no")
