package access

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestAuditOfKafkaClients(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		file, ctx := fleet.NewAuditFile(t), t.Context()
		s := f.StartStandalone(file.Configure, fleet.WithKafka)
		fleet.Login(t, s).Must(&wire.CreateUser{Username: "ann", Password: "secret of ann", Status: wire.UserActive}, nil)
		root := f.KafkaClient(1, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		ann := f.KafkaClient(1, kgo.ClientID("bill\ning"), kgo.SASL(plain.Auth{User: "ann", Pass: "secret of ann"}.AsMechanism()))
		defer root.Close()
		defer ann.Close()
		admin, check := kadm.NewClient(root), func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		check(admin.CreateTopic(ctx, 1, 1, nil, "orders"))
		check(root.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("private payload")}).First())
		check(admin.CreateACLs(ctx, kadm.NewACLs().Deny("User:ann").DenyHosts().Topics("orders").Operations(kadm.OpDescribe).
			ResourcePatternType(kadm.ACLPatternLiteral)))
		if _, err := kadm.NewClient(ann).Metadata(ctx, "orders"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("metadata of a denied topic: %v", err)
		}
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		check(admin.CommitOffsets(ctx, "g", offsets))
		check(admin.DeleteOffsets(ctx, "g", offsets.TopicsSet()))
		check(admin.CommitOffsets(ctx, "h", offsets))
		check(admin.DeleteGroup(ctx, "h"))
		check(admin.DeleteRecords(ctx, offsets))
		limit := kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("ann")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
		}
		check(admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{limit}))
		check(admin.DeleteTopic(ctx, "orders"))
		f.StopAll()
		file.Want(t, []string{"secret of ann", "private payload"},
			`event=login user=ann mechanism=PLAIN protocol=Kafka listener=main client_id=bill\ning result=success`,
			`event=login user=iggy mechanism=anonymous`,
			`event=admin operation=CreateTopic resource=TOPIC:orders`,
			`event=access operation=WRITE resource=TOPIC:orders`,
			`event=admin operation=CreateACLs details=User:ann`,
			`event=denied user=ann mechanism=PLAIN operation=DESCRIBE resource=TOPIC:orders reason=User:ann`,
			`event=admin operation=OffsetCommit resource=GROUP:g`,
			`event=admin operation=OffsetDelete resource=GROUP:g`,
			`event=admin operation=DeleteGroup resource=GROUP:h`,
			`event=admin operation=DeleteRecords resource=TOPIC:orders details="start":1`,
			`event=admin operation=AlterQuotas details=producer_byte_rate`,
			`event=admin operation=DeleteTopic resource=TOPIC:orders`,
		)
	})
}
