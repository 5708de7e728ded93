package server

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// n1 has statistics from before the loss, n2 has none, and n4 had the replica.
func TestLostSoleReplicaNeverReadsAsEmpty(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, defaultFactor("1"))
		for i := 2; i <= 4; i++ {
			f.start(i, joining(1), defaultFactor("1"))
		}
		f.settle()
		f.createTopic(1)
		f.awaitReplicas(1, 1, 1, 1)
		f.send(1, "a")
		getTopic := func(ctx context.Context, c *client.Client) error {
			_, err := c.Topic(ctx, "s", "t")
			return err
		}
		f.with(1, getTopic)
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		lost := uint32(slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) }))
		f.wipe(4)
		f.start(4, joining(1))
		f.await("the failure", func() bool { return f.running[4].Condition() == "1 fenced" })
		for _, i := range []int{1, 2, 4} {
			f.with(i, func(ctx context.Context, c *client.Client) error {
				if err := getTopic(ctx, c); !errors.Is(err, wire.ErrCannotReadMessage) {
					t.Errorf("statistics through n%d: %v", i, err)
				}
				for p := range uint32(joinPartitions) {
					_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromFirst(), Count: 1})
					if p == lost && !errors.Is(err, wire.ErrCannotReadMessage) || p != lost && err != nil {
						t.Errorf("poll of partition %d through n%d: %v", p, i, err)
					}
				}
				return nil
			})
		}
		f.with(1, func(ctx context.Context, c *client.Client) error { return c.DiscardPartition(ctx, "s", "t", lost) })
		f.awaitReady()
		f.with(2, getTopic)
	})
}
