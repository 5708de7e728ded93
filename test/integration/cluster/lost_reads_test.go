package server

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// expectLost checks through every node that the reads of a partition name the cause, and that the views for operators still work.
func expectLost(f *fleet, lost uint32) {
	f.t.Helper()
	consumer := wire.SingleConsumer(wire.ID(1))
	poll := wire.PollMessages{
		Consumer: consumer, Stream: wire.ID(0), Topic: wire.ID(0), Partition: wire.SomePartition(lost), Strategy: wire.FromFirst(), Count: 1,
	}
	for i, s := range f.running {
		f.with(i, func(ctx context.Context, c *client.Client) error {
			routed := client.PollRequest{Stream: "s", Topic: "t", Partition: lost, Strategy: wire.FromFirst(), Count: 1}
			for name, err := range map[string]error{
				"routed poll":   errorOf(c.Poll(ctx, routed)),
				"unrouted poll": errorOf(s.UnroutedPoll(ctx, &poll)),
				"offset":        errorOf(c.ConsumerOffset(ctx, consumer, "s", "t", lost)),
				"export":        errorOf(c.ExportMessages(ctx, wire.ExportMessages{PartitionID: lost, MaxBytes: 1})),
				"topic":         errorOf(c.Topic(ctx, "s", "t")),
				"streams":       errorOf(c.Streams(ctx)),
				"statistics":    errorOf(c.Stats(ctx)),
				"lags":          errorOf(c.Lags(ctx, "s", "t")),
				"holders":       errorOf(c.Holders(ctx, "s", "t")),
			} {
				if !errors.Is(err, wire.ErrCannotReadMessage) {
					f.t.Errorf("%s through n%d: %v", name, i, err)
				}
			}
			activity, err := c.TopicActivity(ctx)
			if err != nil {
				return err
			}
			if a := activity[0].Topics[0]; a.Name != "t" || a.Readable {
				f.t.Errorf("activity on n%d: %+v", i, a)
			}
			status, err := c.ClusterStatus(ctx, true)
			if err == nil && (len(status.Groups) != joinPartitions || status.Messages != nil) {
				f.t.Errorf("status on n%d: %+v", i, status)
			}
			return err
		})
	}
}

func TestFailedSoleReplicaNeverReadsAsEmpty(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, defaultFactor("1"))
		f.start(2, joining(1), defaultFactor("1"))
		f.settle()
		f.createTopic(1)
		f.awaitReplicas(2, 2)
		f.send(1, "a")
		f.messageCounts() // the last known statistics must not outlive the failure
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		f.stop(2)
		breakPartitions(t, f.disks[2], filepath.Join(dataDir, store.StreamsDir))
		f.start(2, joining(1))
		f.await("the failure", func() bool { return f.running[2].Condition() == "2 fenced" })
		expectLost(f, uint32(slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(1) })))
		f.with(1, func(ctx context.Context, c *client.Client) error {
			if err := c.PurgeTopic(ctx, "s", "t"); !errors.Is(err, wire.ErrCannotReadMessage) {
				t.Errorf("purge: %v", err)
			}
			return c.DeleteTopic(ctx, "s", "t")
		})
		f.with(2, func(ctx context.Context, c *client.Client) error { return errorOf(c.Streams(ctx)) })
	})
}

// Both replicas of a partition lose their disks. Other partitions lose one of two, and must keep their messages.
func TestEmptiedReplicasNeverReadAsEmpty(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		manual := func(c *Config) { c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = "2", false }
		f.start(1, first, manual)
		for i := 2; i <= 4; i++ {
			f.start(i, joining(1), manual)
			f.settle()
		}
		f.createTopic(1)
		f.send(1, "a")
		f.messageCounts()
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		lost := partitions[slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) })] // n4 has no metadata vote
		voter := int(lost.Members[0]) + 1
		f.wipe(voter, 4)
		f.start(voter, joining(voter%3+1), manual)
		f.start(4, joining(voter%3+1), manual)
		time.Sleep(10 * time.Second) // virtual: several recovery elections
		expectLost(f, lost.ID)
	})
}
