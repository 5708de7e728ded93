package accesscmd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

type aclImportCmd struct {
	importFlags `embed:""`
}

// Help says what an import changes.
func (*aclImportCmd) Help() string {
	return "It adds all ACLs of the file or none, and keeps those that exist, so it can be repeated. " +
		"Those that a mirror copies keep following its source. The denies of \"mirror promote --deny-writes\" are skipped."
}

// Run imports the ACLs.
func (c *aclImportCmd) Run(inv *core.Invocation) error {
	var p aclParser
	if err := c.read(inv, &p); err != nil {
		return err
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	req := wire.CreateACLs{ACLs: p.acls, DryRun: c.DryRun}
	defer review.WatchNewACLs(inv, req)()
	change, err := conn.ImportACLs(inv.Ctx, req)
	if err != nil {
		return AccessFailed(err, "add the ACLs")
	}
	if change.Skipped > 0 {
		inv.Warn(`%s. If you want it here too, use "whippet acl add"`, change.Note)
	}
	reportCreatedACLs(inv, int(change.Count), len(p.acls)-int(change.Skipped), c.DryRun)
	return nil
}

// Kafka does not quote names, which may contain commas and parentheses, so a name extends to the last field that can follow it.
var (
	aclResourceLine = regexp.MustCompile("^Current ACLs for resource " +
		"`ResourcePattern\\(resourceType=(\\w+), name=(.*), patternType=(\\w+)\\)`:$")
	aclEntryLine = regexp.MustCompile(`^\(principal=(.*), host=(.*), operation=(\w+), permissionType=(\w+)\)$`)
)

// aclParser reads the output of kafka-acls.sh --list.
type aclParser struct {
	acls        []wire.ACL
	seen        map[wire.ACL]bool
	unmatchable []string
	namesGroups bool

	resource     wire.ACL // of the last heading
	resourceLine int      // of that heading; 0 = there is none
	awaitsEntry  bool     // no ACL has followed it yet
}

func (p *aclParser) parseLine(number int, line string) error {
	if m := aclEntryLine.FindStringSubmatch(line); m != nil {
		if p.resourceLine == 0 {
			return errors.New(`an ACL must follow a line that begins with "Current ACLs for resource"`)
		}
		a := p.resource
		a.Principal, a.Host, a.Operation, a.Permission = m[1], m[2], m[3], m[4]
		return p.add(number, a)
	}
	m := aclResourceLine.FindStringSubmatch(line)
	switch {
	case m == nil && !strings.HasPrefix(line, "ACLs for principal `"): // which --principal prints first
		return fmt.Errorf("expected a resource or an ACL from kafka-acls.sh --list, got %.120q", line)
	case p.awaitsEntry:
		return fmt.Errorf("expected an ACL of the resource in line %d", p.resourceLine)
	case m == nil:
		p.resourceLine = 0
		return nil
	}
	p.resource, p.resourceLine, p.awaitsEntry = wire.ACL{ResourceType: m[1], Name: m[2], PatternType: m[3]}, number, true
	valid := p.resource // so that an error in the resource names this line
	valid.Principal, valid.Host, valid.Operation, valid.Permission = "User:*", "*", "ALL", "ALLOW"
	_, err := acl.ParseBinding(valid)
	return err
}

func (p *aclParser) add(number int, a wire.ACL) error {
	b, err := acl.ParseBinding(a)
	if err != nil {
		return err
	}
	if p.awaitsEntry, a = false, b.Wire(); p.seen[a] {
		return nil
	}
	if len(p.acls) == acl.MaxBindings {
		return fmt.Errorf("a cluster can have at most %d ACLs", acl.MaxBindings)
	}
	if err := b.Unmatchable(); err != nil {
		p.unmatchable = append(p.unmatchable, fmt.Sprintf("the ACL in line %d has no effect: %v", number, err))
	}
	p.namesGroups = p.namesGroups || strings.HasPrefix(b.Principal, acl.GroupPrefix)
	if p.seen == nil {
		p.seen = map[wire.ACL]bool{}
	}
	p.acls, p.seen[a] = append(p.acls, a), true
	return nil
}

func (p *aclParser) finish() error {
	switch {
	case p.awaitsEntry:
		return fmt.Errorf("line %d: the resource has no ACL, so the file may be truncated", p.resourceLine)
	case len(p.acls) == 0:
		return errors.New("no ACLs found")
	}
	return nil
}

func (p *aclParser) warnings() []string {
	if p.namesGroups {
		return append(p.unmatchable, "the ACLs of groups match only the tokens of a trusted issuer that has a groups_claim")
	}
	return p.unmatchable
}
