package access

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/admin/topicadmin"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func readACL(topic, user string) acl.Binding {
	b := acl.Binding{Principal: "User:" + user, Host: "*", Operation: acl.Read, Permission: acl.Allow}
	b.Type, b.Pattern, b.Name = acl.Topic, acl.Literal, topic
	return b
}

// A client that disconnects ends the context of its request, but not the change that it has proposed.
func TestAuditHasTheChangesOfAClientThatDisconnects(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	access := fleet.RootAccess(t, s)
	leaving := func() context.Context { // right after the check that lets its change start
		ctx, cancel := context.WithCancel(t.Context())
		return command.WithClient(ctx, func() bool { cancel(); return false })
	}
	if err := s.Admin.Access.CreateACLs(t.Context(), access, []acl.Binding{readACL("doomed", "ann")}); err != nil {
		t.Fatal(err)
	}
	_ = s.Admin.Access.CreateACLs(leaving(), access, []acl.Binding{readACL("payroll", "ann")}) // the outcomes are unknown
	_, _ = s.Admin.Access.DeleteACLs(leaving(), access, []acl.Filter{readACL("doomed", "ann").Filter()})
	_ = s.Admin.Access.AlterQuotas(leaving(), access, []quota.Change{{Entity: fleet.OfTenant, Key: quota.ProducerByteRate, Value: 77}}, false)
	last := []acl.Binding{readACL("last", "ann")}
	if err := s.Admin.Access.CreateACLs(t.Context(), access, last); err != nil || access.Catalog.Quotas() == nil {
		t.Fatalf("the abandoned changes have not been applied: %v", err)
	}
	fleet.Stop(t, s)
	file.Want(t, nil, `operation=CreateACLs details=payroll`, `operation=DeleteACLs details=doomed`, `operation=AlterQuotas details=rate=77`)
}

func TestAuditHasADeletionThatFindsNoACL(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	if _, err := s.Admin.Access.DeleteACLs(t.Context(), fleet.RootAccess(t, s), []acl.Filter{readACL("gone", "ann").Filter()}); err != nil {
		t.Fatal(err)
	}
	fleet.Stop(t, s)
	file.Want(t, nil, `operation=DeleteACLs result=success details=gone`)
}

func TestAuditHasEveryEntryOfAChangeWithLongNames(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	access := fleet.RootAccess(t, s)
	bindings, changes := []acl.Binding{readACL("payroll", "ann")}, []quota.Change{{Entity: fleet.OfTenant, Value: 77}}
	for i := range 49 {
		long := fmt.Sprint(i, strings.Repeat("<", 1000)) // six bytes each in JSON
		bindings = append(bindings, readACL(long, long))
		changes = append(changes, quota.Change{Entity: quota.Entity{User: quota.Name(long)}, Value: 1})
	}
	if err := s.Admin.Access.CreateACLs(t.Context(), access, bindings); err != nil {
		t.Fatal(err)
	}
	if err := s.Admin.Access.AlterQuotas(t.Context(), access, changes, false); err != nil {
		t.Fatal(err)
	}
	fleet.Stop(t, s)
	file.Want(t, []string{"truncated"}, `operation=CreateACLs details=payroll`, `operation=CreateACLs details=User:48`,
		`operation=AlterQuotas details=rate=77`, `operation=AlterQuotas details=48`)
}

func TestAuditNamesChangedAndDeletedTopicConfigs(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	access := fleet.RootAccess(t, s)
	named := topicadmin.NewKafkaTopic{Name: "k", Partitions: 1, Factor: -1}
	if err := s.Admin.Topics.CreateNamedTopic(t.Context(), access, named); err != nil {
		t.Fatal(err)
	}
	for _, change := range []topicconfig.Change{
		{Name: "retention.ms", Value: "60000"}, {Name: "retention.ms", Op: topicconfig.Delete}, {Name: "cleanup.policy", Value: "compact"},
	} {
		alteration := topicadmin.ConfigAlteration{Changes: []topicconfig.Change{change}}
		if err := s.Admin.Topics.AlterTopicConfigs(t.Context(), access, "k", alteration); err != nil {
			t.Fatal(err)
		}
	}
	fleet.Stop(t, s)
	file.Want(t, nil, `operation=UpdateTopic resource=TOPIC:k details=Reset`, `operation=UpdateTopic resource=TOPIC:k details=compact`)
}
