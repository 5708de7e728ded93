package cluster

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// librdkafka ignores a leader with a lower epoch than it has seen. With a higher one it asks where its epoch ends, and starts over.
func TestLeaderEpochRisesAcrossADiscard(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		start := func(i int) { f.Start(i, fleet.Founder(i, 3), fleet.WithKafka, fleet.DefaultFactor("1")) }
		for i := 1; i <= 3; i++ {
			start(i)
		}
		f.Settle()
		f.CreateTopic(1)
		f.Stop(3)
		start(3)
		f.AwaitReady()
		f.Send(1, "old")
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		lost := slices.DeleteFunc(partitions, func(p metadata.Partition) bool { return !p.Holds(2) })
		id := int32(lost[0].ID)
		endOfEpoch := func(epoch int32) (current int32, end int64) {
			c := f.KafkaClient(1)
			defer c.Close()
			asked := []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: id, CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}
			req := kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "s.t", Partitions: asked}}}
			resp, err := req.RequestWith(t.Context(), c)
			if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
				t.Fatalf("OffsetForLeaderEpoch: %+v, %v", resp, err)
			}
			return resp.Topics[0].Partitions[0].LeaderEpoch, resp.Topics[0].Partitions[0].EndOffset
		}
		const latest = 1<<31 - 1
		before, _ := endOfEpoch(latest)

		f.Wipe(3)
		start(3)
		f.Await("the loss", func() bool { return f.Running[3].Catalog().TopicCount() == 1 })
		f.With(1, func(ctx context.Context, c *client.Client) error {
			for _, p := range lost {
				f.Await("the discard", func() bool { return c.DiscardPartition(ctx, "s", "t", p.ID) == nil })
			}
			return nil
		})
		f.AwaitReady()
		f.Send(1, "new")
		if after, _ := endOfEpoch(latest); after <= before {
			t.Errorf("the leader epoch went from %d to %d", before, after)
		}
		if _, end := endOfEpoch(before); end != 0 {
			t.Errorf("the epoch of the discarded records ends at offset %d", end)
		}
	})
}
