package server

import (
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

func TestAuditOfIggyClients(t *testing.T) {
	t.Parallel()
	file := newAuditFile(t)
	s := start(t, file.configure)
	root := login(t, s)
	stream, topic := root.topic(1)
	root.send(stream, topic, wire.Balanced(), "private payload")
	root.must(&wire.CreateUser{Username: "ann", Password: "secret of ann", Status: wire.UserActive}, nil)
	dial(t, s).do(loginBody("a\n\"b", "wrong secret"))
	ann := dial(t, s)
	ann.login("ann", "secret of ann")
	ann.want(pollRequest(stream, topic, 0, 0, 1), wire.ErrUnauthorized)
	ann.want(&wire.DeleteTopic{Stream: stream, Topic: topic}, wire.ErrUnauthorized)
	root.must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
	root.must(&wire.ExportCatalog{}, nil)
	stop(t, s)
	file.want(t, []string{"secret of ann", "wrong secret", "private payload", "argon2"},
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
	file := newAuditFile(t)
	s := start(t, file.configure)
	root := login(t, s)
	root.must(&wire.CreateStream{Name: "s"}, nil)
	for _, name := range []string{"orders", "payroll"} {
		root.must(&wire.CreateTopic{Stream: wire.Name("s"), Name: name, PartitionsCount: 1}, nil)
	}
	root.must(&wire.CreateUser{Username: "ann", Password: "password"}, nil)
	group := readACL("billing", "ann")
	group.Type = acl.Group
	if err := s.Admin.CreateACLs(t.Context(), rootAccess(t, s), []acl.Binding{readACL("s.orders", "ann"), group}); err != nil {
		t.Fatal(err)
	}
	ann := dial(t, s)
	ann.login("ann", "password")
	for _, topic := range []string{"s.orders", "s.payroll"} {
		ann.do(&wire.SeekKafkaGroup{Name: "billing", To: wire.SeekEnd, Topics: []wire.KafkaPartitions{{Topic: topic}}})
	}
	ann.want(&wire.DeleteStream{Stream: wire.Name("s")}, wire.ErrUnauthorized)
	stop(t, s)
	file.want(t, []string{"UNKNOWN"},
		`event=admin operation=SeekKafkaGroup resource=GROUP:billing details=["s.orders"] details=s.orders:0=0`,
		`event=denied operation=READ resource=TOPIC:s.payroll`,
		`event=denied resource=STREAM:s`,
	)
}

func TestUnusableAuditFileIsRefused(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.refused(1, "audit.file", func(c *Config) { c.Audit.File = t.TempDir() })
		f.refused(2, "the node's own log file", func(c *Config) { c.Audit.File = "logs/whippet.log" })
	})
}
