package access

import (
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestAuditOfIggyClients(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	root := fleet.Login(t, s)
	stream, topic := root.NewTopic(1)
	root.Send(stream, topic, wire.Balanced(), "private payload")
	root.Must(&wire.CreateUser{Username: "ann", Password: "secret of ann", Status: wire.UserActive}, nil)
	fleet.Dial(t, s).Do(fleet.LoginBody("a\n\"b", "wrong secret"))
	ann := fleet.Dial(t, s)
	ann.Login("ann", "secret of ann")
	ann.Want(fleet.PollRequest(stream, topic, 0, 0, 1), wire.ErrUnauthorized)
	ann.Want(&wire.DeleteTopic{Stream: stream, Topic: topic}, wire.ErrUnauthorized)
	root.Must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
	root.Must(&wire.ExportCatalog{}, nil)
	fleet.Stop(t, s)
	file.Want(t, []string{"secret of ann", "wrong secret", "private payload", "argon2"},
		`event=login user=iggy mechanism=password protocol=TCP result=success address=127.0. node=iggy-node`,
		`event=login user=a\n\"b result=failure reason=InvalidCredentials`,
		`event=admin user=iggy operation=CreateUser resource=USER:ann result=success mechanism=password`,
		`event=admin operation=CreateTopic resource=.t" details=PartitionsCount":1`,
		`event=admin operation=DeleteTopic resource=.t"`,
		`event=access user=iggy operation=WRITE resource=.t" reason=root`,
		`event=denied user=ann operation=READ resource=.t" result=failure reason=ACL`,
		`event=denied user=ann operation=DELETE resource=.t"`,
		`event=admin operation=Backup`,
	)
}

func TestAuditOfSeeksNamesTheTopics(t *testing.T) {
	t.Parallel()
	file := fleet.NewAuditFile(t)
	s := fleet.Start(t, file.Configure)
	root := fleet.Login(t, s)
	root.Must(&wire.CreateStream{Name: "s"}, nil)
	for _, name := range []string{"orders", "payroll"} {
		root.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: name, PartitionsCount: 1}, nil)
	}
	root.Must(&wire.CreateUser{Username: "ann", Password: "password"}, nil)
	group := readACL("billing", "ann")
	group.Type = acl.Group
	if err := s.Admin.Access.CreateACLs(t.Context(), fleet.RootAccess(t, s), []acl.Binding{readACL("s.orders", "ann"), group}); err != nil {
		t.Fatal(err)
	}
	ann := fleet.Dial(t, s)
	ann.Login("ann", "password")
	for _, topic := range []string{"s.orders", "s.payroll"} {
		ann.Do(&wire.SeekKafkaGroup{Name: "billing", To: wire.SeekEnd, Topics: []wire.KafkaPartitions{{Topic: topic}}})
	}
	ann.Want(&wire.DeleteStream{Stream: wire.Name("s")}, wire.ErrUnauthorized)
	fleet.Stop(t, s)
	file.Want(t, []string{"UNKNOWN"},
		`event=admin operation=SeekKafkaGroup resource=GROUP:billing details=["s.orders"] details=s.orders:0=0`,
		`event=denied operation=READ resource=TOPIC:s.payroll`,
		`event=denied resource=STREAM:s`,
	)
}

func TestUnusableAuditFileIsRefused(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Refused(1, "audit.file", func(c *server.Config) { c.Audit.File = t.TempDir() })
		f.Refused(2, "the node's own log file", func(c *server.Config) { c.Audit.File = "logs/whippet.log" })
	})
}
