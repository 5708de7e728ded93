package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// n1 has statistics from before the loss, n2 has none, and n4 had the replica.
func TestLostSoleReplicaNeverReadsAsEmpty(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, fleet.DefaultFactor("1"))
		for i := 2; i <= 4; i++ {
			f.Start(i, fleet.Joining(1), fleet.DefaultFactor("1"))
		}
		f.Settle()
		f.CreateTopic(1)
		f.AwaitReplicas(1, 1, 1, 1)
		f.Send(1, "a")
		getTopic := func(ctx context.Context, c *client.Client) error {
			_, err := c.Topic(ctx, "s", "t")
			return err
		}
		f.With(1, getTopic)
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		lost := uint32(slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) }))
		f.Wipe(4)
		f.Start(4, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[4].Condition() == "1 fenced" })
		for _, i := range []int{1, 2, 4} {
			f.With(i, func(ctx context.Context, c *client.Client) error {
				if err := getTopic(ctx, c); !errors.Is(err, wire.ErrCannotReadMessage) {
					t.Errorf("statistics through n%d: %v", i, err)
				}
				for p := range uint32(fleet.JoinPartitions) {
					_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromFirst(), Count: 1})
					if p == lost && !errors.Is(err, wire.ErrCannotReadMessage) || p != lost && err != nil {
						t.Errorf("poll of partition %d through n%d: %v", p, i, err)
					}
				}
				return nil
			})
		}
		f.With(1, func(ctx context.Context, c *client.Client) error { return c.DiscardPartition(ctx, "s", "t", lost) })
		f.AwaitReady()
		f.With(2, getTopic)
	})
}
