package access

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestPreviewCoversRemotePartitionsAndReportsUnreachableOnes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.FoundWithKafka()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{Name: "orders", Create: true, PartitionsCount: 3, ReplicationFactor: 1})
			for p := uint32(0); p < 3 && err == nil; p++ {
				_, err = c.Send(ctx, "kafka", "orders", wire.PartitionID(p), client.Message{Payload: make([]byte, 900_000)})
			}
			return err
		})
		time.Sleep(time.Second)
		expect := func(q wire.ConfigureKafkaTopic, texts ...string) {
			q.Name, q.DryRun, q.Preview = "orders", true, &wire.Preview{}
			f.With(1, func(ctx context.Context, c *client.Client) error {
				reply, err := c.ConfigureKafkaTopic(ctx, q)
				for _, want := range texts {
					if err == nil && !strings.Contains(apijson.DeletionOf(reply.Deletion, units.Size).Summary, want) {
						t.Errorf("want %q, got %+v", want, reply.Deletion)
					}
				}
				return err
			})
		}
		age := wire.ConfigureKafkaTopic{Configs: []wire.ConfigChange{{Name: "retention.ms", Value: "7"}}}
		size := wire.ConfigureKafkaTopic{Options: wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(2e6)}}}
		expect(age, "deletes 3 of 3 records")
		expect(size, "deletes 1 of 3 records", "empties 1 partition")
		f.Stop(3)
		expect(age, "deletes at least 2 records", "unknown in 1 partition")
		expect(size, "unknown in 1 partition")
	})
}
