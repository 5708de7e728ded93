package server

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// librdkafka ignores a leader with a lower epoch than it has seen. With a higher one it asks where its epoch ends, and starts over.
func TestLeaderEpochRisesAcrossADiscard(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		start := func(i int) { f.start(i, founder(i, 3), withKafka, defaultFactor("1")) }
		for i := 1; i <= 3; i++ {
			start(i)
		}
		f.settle()
		f.createTopic(1)
		f.stop(3)
		start(3)
		f.awaitReady()
		f.send(1, "old")
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		lost := slices.DeleteFunc(partitions, func(p metadata.Partition) bool { return !p.Holds(2) })
		id := int32(lost[0].ID)
		endOfEpoch := func(epoch int32) (current int32, end int64) {
			c := f.kafkaClient(1)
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

		f.wipe(3)
		start(3)
		f.await("the loss", func() bool { return f.running[3].Catalog().TopicCount() == 1 })
		f.with(1, func(ctx context.Context, c *client.Client) error {
			for _, p := range lost {
				f.await("the discard", func() bool { return c.DiscardPartition(ctx, "s", "t", p.ID) == nil })
			}
			return nil
		})
		f.awaitReady()
		f.send(1, "new")
		if after, _ := endOfEpoch(latest); after <= before {
			t.Errorf("the leader epoch went from %d to %d", before, after)
		}
		if _, end := endOfEpoch(before); end != 0 {
			t.Errorf("the epoch of the discarded records ends at offset %d", end)
		}
	})
}
