package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// ACLCmd groups the commands for access control lists.
type ACLCmd struct {
	List   aclListCmd   `cmd:"" name:"list" aliases:"l,ls" help:"List ACLs."`
	Add    aclAddCmd    `cmd:"" name:"add" aliases:"create" help:"Allow or deny operations on topics, groups, transactional ids or the cluster."`
	Remove aclRemoveCmd `cmd:"" name:"remove" aliases:"delete,rm" help:"Remove ACLs."`
	Check  aclCheckCmd  `cmd:"" name:"check" help:"Show whether a user may perform an operation, and the deciding rule."`
	Import aclImportCmd `cmd:"" name:"import" help:"Add the ACLs in the output of kafka-acls.sh --list."`
}

// AccessFailed explains why a command for ACLs or quotas failed.
func AccessFailed(err error, action string) error {
	if _, refused := errors.AsType[*wire.Refusal](err); refused {
		return &core.AdvisedError{Text: core.Failed(err, "%s", action).Error()}
	}
	return core.Failed(core.NeedsKafkaNames(err), "%s", action)
}

func aclSheet(list []wire.ACL) output.Sheet {
	sheet := output.Sheet{
		Header: []string{"Resource", "Pattern", "Name", "Principal", "Host", "Operation", "Permission"}, Doc: apijson.ACLsOf(list),
	}
	for _, a := range list {
		sheet.Rows = append(sheet.Rows, []string{
			a.ResourceType, a.PatternType, render.IDText(a.Name), render.IDText(a.Principal), render.IDText(a.Host), a.Operation, a.Permission,
		})
	}
	return sheet
}

// showACLs prints the ACLs of a change, before the line with its result.
func showACLs(inv *core.Invocation, list []wire.ACL) {
	if !inv.Out.JSON {
		inv.Out.Sheet(aclSheet(list))
	}
}

// aclSelection are the flags that select existing ACLs.
type aclSelection struct {
	Principals []string `name:"principal" sep:"none" placeholder:"USER" help:"User or Group:NAME that is allowed or denied."`
	aclFlags   `embed:""`
}

// findACLs returns the ACLs that any filter selects.
func findACLs(inv *core.Invocation, filters []acl.Filter) (found []wire.ACL, _ error) {
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	seen := map[wire.ACL]bool{}
	for _, f := range filters {
		list, err := conn.ACLs(inv.Ctx, f.Wire())
		if err != nil {
			return nil, AccessFailed(err, "list ACLs")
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
	aclSelection  `embed:""`
	core.ListMode `embed:""`
}

// Help says how names are matched.
func (*aclListCmd) Help() string {
	return "Without flags it lists all ACLs. A resource name also selects the prefixed and wildcard ACLs that cover it."
}

// Run lists the ACLs.
func (c *aclListCmd) Run(inv *core.Invocation) error {
	filters, err := c.filters(acl.Match, c.Principals...)
	if err != nil {
		return err
	}
	list, err := findACLs(inv, filters)
	if err != nil {
		return err
	}
	sheet := aclSheet(list)
	if sheet.List = c.List(); inv.Out.Terse {
		sheet.None = "No ACLs found."
	}
	inv.Out.Sheet(sheet)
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
func (c *aclAddCmd) Run(inv *core.Invocation) error {
	list, err := (*spec.ACL)(&c.aclFlags).Bindings()
	if err != nil {
		return core.BadUsage("%v", err)
	}
	created, err := createACLs(inv, wire.CreateACLs{ACLs: list, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	showACLs(inv, list)
	reportCreatedACLs(inv, created, len(list), c.DryRun)
	return nil
}

func createACLs(inv *core.Invocation, req wire.CreateACLs) (int, error) {
	conn, err := inv.Connect()
	if err != nil {
		return 0, err
	}
	defer review.WatchNewACLs(inv, req)()
	created, err := conn.CreateACLs(inv.Ctx, req)
	if err != nil {
		return 0, AccessFailed(err, "add the ACLs")
	}
	return created, nil
}

func reportCreatedACLs(inv *core.Invocation, created, given int, dryRun bool) {
	text := "Added "
	if dryRun {
		text = "Would add "
	}
	if text += render.Plural(uint32(created), "ACL"); given > created {
		text += fmt.Sprintf(" (%d already existed)", given-created)
	}
	inv.Out.Done(struct {
		Created  int  `json:"created"`
		Existing int  `json:"existing"`
		DryRun   bool `json:"dry_run,omitempty"`
	}{created, given - created, dryRun}, "%s", text)
}

type aclRemoveCmd struct {
	aclSelection       `embed:""`
	All                bool `name:"all" help:"Remove every ACL."`
	DryRun             bool `name:"dry-run" help:"Show the ACLs without removing them."`
	review.ConfirmFlag `embed:""`
}

// Help says what omitted flags mean.
func (*aclRemoveCmd) Help() string {
	return "An omitted principal, host, operation or resource matches every one. Resource names are literal unless --pattern says otherwise."
}

// Run removes exactly the ACLs that it has shown.
func (c *aclRemoveCmd) Run(inv *core.Invocation) error {
	filters, err := c.filters(acl.Literal, c.Principals...)
	if err != nil {
		return err
	}
	if c.All != slices.ContainsFunc(filters, acl.Filter.SelectsAll) {
		return core.BadUsage("either select ACLs with flags such as --principal and --topic, or pass --all")
	}
	list, err := findACLs(inv, filters)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		inv.Out.NotFound("ACL", "No ACL matches")
		return nil
	}
	showACLs(inv, list)
	deleted, verb := len(list), "Would remove"
	if !c.DryRun {
		if err := c.Confirm(inv, "Remove %s?", render.Plural(uint32(len(list)), "ACL")); err != nil {
			return err
		}
		reportQueues := review.WatchDeadLetters(inv)
		if deleted, err = inv.Conn.DeleteACLs(inv.Ctx, list...); err != nil {
			return AccessFailed(err, "remove the ACLs")
		}
		reportQueues()
		verb = "Removed"
	}
	inv.Out.Done(struct {
		Deleted int           `json:"deleted"`
		DryRun  bool          `json:"dry_run,omitempty"`
		ACLs    []apijson.ACL `json:"acls"`
	}{deleted, c.DryRun, apijson.ACLsOf(list)}, "%s %s", verb, render.Plural(uint32(deleted), "ACL"))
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
func (c *aclCheckCmd) Run(inv *core.Invocation) error {
	q := wire.CheckAccess{User: strings.TrimPrefix(c.User, acl.UserPrefix), Host: c.Host, Operation: c.Operation}
	q.ResourceType, q.Name, _ = strings.Cut(c.Resource, ":")
	if t, err := acl.ParseResourceType(q.ResourceType); err != nil || q.Name == "" && t != acl.Cluster {
		return core.BadUsage("the resource must be topic:NAME, group:NAME, transactional-id:ID or cluster, not %q", c.Resource)
	}
	if _, err := acl.ParseOperation(q.Operation); err != nil {
		return core.BadUsage("%v", err)
	}
	if strings.HasPrefix(c.User, acl.GroupPrefix) {
		inv.Warn("%q is taken as the name of a user; name groups with --member-of", c.User)
	}
	var groups []string
	for _, given := range c.MemberOf {
		name := strings.TrimPrefix(given, acl.GroupPrefix)
		if name == "" || strings.Contains(name, "\n") {
			return core.BadUsage("--member-of needs the name of one group, not %q", given)
		}
		groups = append(groups, name)
	}
	q.Groups = strings.Join(groups, "\n")
	if wire.Validate(&q) != nil {
		return core.BadUsage("the arguments must be UTF-8")
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	d, err := conn.CheckAccess(inv.Ctx, q)
	if err != nil {
		return AccessFailed(err, "check the access")
	}
	inv.Out.Document(apijson.AccessDecisionOf(d))
	verdict := "Denied"
	if d.Allowed {
		verdict = "Allowed"
	}
	inv.Out.Line("%s: %s", verdict, d.Reason)
	for _, note := range d.Notes {
		inv.Out.Line("Note: %s", note)
	}
	if !d.Allowed {
		return cmp.Or(inv.Out.Err(), core.ErrNegative)
	}
	return nil
}
