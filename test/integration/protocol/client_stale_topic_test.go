package protocol

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A consumer continues at its committed offset, although its client knows the topic from before a purge.
func TestConsumerStartedAfterPurgeKeepsCommittedOffset(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]client.ConsumerOption{"single": client.WithPartitions(0), "group": client.InGroup()} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				f.Start(1, fleet.Standalone)
				first := func(ctx context.Context, c *client.Client, want string) error {
					k := c.Consumer("s", "t", "worker", option)
					for m, err := range k.Messages(ctx) {
						if err != nil {
							return err
						}
						if string(m.Payload) != want {
							return fmt.Errorf("got %q, want %q", m.Payload, want)
						}
						return k.Commit(ctx, m)
					}
					return ctx.Err()
				}
				f.With(1, func(ctx context.Context, c *client.Client) error {
					if _, err := c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1}); err != nil {
						return err
					}
					if _, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("purged")}); err != nil {
						return err
					}
					f.With(1, func(ctx context.Context, other *client.Client) error {
						if err := other.PurgeTopic(ctx, "s", "t"); err != nil {
							return err
						}
						batch := []client.Message{{Payload: []byte("done")}, {Payload: []byte("new")}}
						if _, err := other.Send(ctx, "s", "t", wire.PartitionID(0), batch...); err != nil {
							return err
						}
						return first(ctx, other, "done")
					})
					time.Sleep(time.Second)
					return first(ctx, c, "new")
				})
			})
		})
	}
}

func TestProducerSendsToPartitionThatAnotherClientAdded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		f.CreateTopic(1)
		f.With(1, func(ctx context.Context, c *client.Client) error {
			if err := c.Warm(ctx, "s", "t"); err != nil {
				return err
			}
			f.With(1, func(ctx context.Context, other *client.Client) error { return other.CreatePartitions(ctx, "s", "t", 1) })
			p := c.Producer("s", "t", client.WithPartitioner(client.FixedPartition(fleet.JoinPartitions)))
			_, err := p.Send(ctx, client.Message{Payload: []byte("m")})
			return err
		})
	})
}
