package access

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Each node leads one of the partitions, so two of them ask another node for their grants. The ACLs allow only the client's host.
func TestForwardedGrantHasTheClientsAddress(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Option = func(int) fleet.Option { return func(o *fleet.Setup) { o.Kafka = addressedListener{o.Kafka} } }
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka)
		}
		f.AwaitReady()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateUser(ctx, wire.CreateUser{Username: "tenant", Password: "password", Status: wire.UserActive})
			return err
		})
		allow := func(kind acl.ResourceType) acl.Binding {
			return acl.Binding{
				Type: kind, Pattern: acl.Literal, Name: "x", Principal: "User:tenant", Host: "127.0.1.3", Operation: acl.All, Permission: acl.Allow,
			}
		}
		root := f.KafkaClient(1)
		defer root.Close()
		created, err := aclprobe.CreateACLs(allow(acl.Topic), allow(acl.TransactionalID)).RequestWith(t.Context(), root)
		if err != nil || len(aclprobe.Errors(created)) > 0 {
			t.Fatalf("%+v, %v", created, err)
		}
		producer := f.KafkaClient(1, kgo.TransactionalID("x"), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("x"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.SASL(plain.Auth{User: "tenant", Pass: "password"}.AsMechanism()))
		defer producer.Close()
		if err = producer.BeginTransaction(); err == nil {
			err = producer.ProduceSync(t.Context(), &kgo.Record{}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 2}).FirstErr()
		}
		if err == nil {
			err = producer.EndTransaction(t.Context(), kgo.TryCommit)
		}
		if err != nil {
			t.Error(err)
		}
	})
}
