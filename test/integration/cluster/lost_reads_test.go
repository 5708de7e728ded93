package cluster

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// expectLost checks through every node that the reads of a partition name the cause, and that the views for operators still work.
func expectLost(f *fleet.Fleet, lost uint32) {
	f.T.Helper()
	consumer := wire.SingleConsumer(wire.ID(1))
	poll := wire.PollMessages{
		Consumer: consumer, Stream: wire.ID(0), Topic: wire.ID(0), Partition: wire.SomePartition(lost), Strategy: wire.FromFirst(), Count: 1,
	}
	for i, s := range f.Running {
		f.With(i, func(ctx context.Context, c *client.Client) error {
			routed := client.PollRequest{Stream: "s", Topic: "t", Partition: lost, Strategy: wire.FromFirst(), Count: 1}
			for name, err := range map[string]error{
				"routed poll":   fleet.ErrorOf(c.Poll(ctx, routed)),
				"unrouted poll": fleet.ErrorOf(s.UnroutedPoll(ctx, &poll)),
				"offset":        fleet.ErrorOf(c.ConsumerOffset(ctx, consumer, "s", "t", lost)),
				"export":        fleet.ErrorOf(c.ExportMessages(ctx, wire.ExportMessages{PartitionID: lost, MaxBytes: 1})),
				"topic":         fleet.ErrorOf(c.Topic(ctx, "s", "t")),
				"streams":       fleet.ErrorOf(c.Streams(ctx)),
				"statistics":    fleet.ErrorOf(c.Stats(ctx)),
				"lags":          fleet.ErrorOf(c.Lags(ctx, "s", "t")),
				"holders":       fleet.ErrorOf(c.Holders(ctx, "s", "t")),
			} {
				if !errors.Is(err, wire.ErrCannotReadMessage) {
					f.T.Errorf("%s through n%d: %v", name, i, err)
				}
			}
			activity, err := c.TopicActivity(ctx)
			if err != nil {
				return err
			}
			if a := activity[0].Topics[0]; a.Name != "t" || a.Readable {
				f.T.Errorf("activity on n%d: %+v", i, a)
			}
			status, err := c.ClusterStatus(ctx, true)
			if err == nil && (len(status.Groups) != fleet.JoinPartitions || status.Messages != nil) {
				f.T.Errorf("status on n%d: %+v", i, status)
			}
			return err
		})
	}
}

func TestFailedSoleReplicaNeverReadsAsEmpty(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, fleet.DefaultFactor("1"))
		f.Start(2, fleet.Joining(1), fleet.DefaultFactor("1"))
		f.Settle()
		f.CreateTopic(1)
		f.AwaitReplicas(2, 2)
		f.Send(1, "a")
		f.MessageCounts() // the last known statistics must not outlive the failure
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		f.Stop(2)
		breakPartitions(t, f.Disks[2], filepath.Join(fleet.DataDir, store.StreamsDir))
		f.Start(2, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[2].Condition() == "2 fenced" })
		expectLost(f, uint32(slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(1) })))
		f.With(1, func(ctx context.Context, c *client.Client) error {
			if err := c.PurgeTopic(ctx, "s", "t"); !errors.Is(err, wire.ErrCannotReadMessage) {
				t.Errorf("purge: %v", err)
			}
			return c.DeleteTopic(ctx, "s", "t")
		})
		f.With(2, func(ctx context.Context, c *client.Client) error { return fleet.ErrorOf(c.Streams(ctx)) })
	})
}

// Both replicas of a partition lose their disks. Other partitions lose one of two, and must keep their messages.
func TestEmptiedReplicasNeverReadAsEmpty(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		manual := func(c *server.Config) { c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = "2", false }
		f.Start(1, fleet.First, manual)
		for i := 2; i <= 4; i++ {
			f.Start(i, fleet.Joining(1), manual)
			f.Settle()
		}
		f.CreateTopic(1)
		f.Send(1, "a")
		f.MessageCounts()
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		lost := partitions[slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) })] // n4 has no metadata vote
		voter := int(lost.Members[0]) + 1
		f.Wipe(voter, 4)
		f.Start(voter, fleet.Joining(voter%3+1), manual)
		f.Start(4, fleet.Joining(voter%3+1), manual)
		time.Sleep(10 * time.Second) // virtual: several recovery elections
		expectLost(f, lost.ID)
	})
}
