package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// keyedTopic is one compacted partition with two replicas on three nodes, and a model of its messages.
type keyedTopic struct {
	*fleet.Fleet

	next   uint64
	latest map[string]uint64 // offsets by key
}

// imageKeys fill about 25 kept records, each of which takes a round trip.
const imageKeys = 48

func startKeyedTopic(f *fleet.Fleet) *keyedTopic {
	small := func(c *server.Config) {
		c.Cluster.ReplicationFactor, c.Cluster.AutoBalance, c.Bus.MaxMessage = "2", false, 64<<10
	}
	f.Start(1, fleet.First, small)
	f.Start(2, fleet.Joining(1), small)
	f.Start(3, fleet.Joining(1), small)
	f.Settle()
	f.With(1, func(ctx context.Context, c *client.Client) error {
		return fleet.ErrorOf(c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1, Compacted: true, Options: wire.Options{
			{Key: "max.compaction.lag.ms", Value: wire.StringValue("3000")}, {Key: "delete.retention.ms", Value: wire.StringValue("0")},
		}}))
	})
	return &keyedTopic{Fleet: f, latest: map[string]uint64{}}
}

func valueAt(offset uint64) string { return fmt.Sprintf("%06d", offset) + strings.Repeat("x", 12<<10) }

// update writes every step-th key, and deletes one.
func (k *keyedTopic) update(step int, deleted string) {
	k.T.Helper()
	k.With(1, func(ctx context.Context, c *client.Client) error {
		_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Tombstone([]byte(deleted)))
		delete(k.latest, deleted)
		k.next++
		for i := 0; i < imageKeys && err == nil; i += step {
			key := fmt.Sprint(i)
			m := client.Message{Payload: []byte(valueAt(k.next)), Headers: wire.KeyHeaders([]byte(key), false)}
			_, err = c.Send(ctx, "s", "t", wire.PartitionID(0), m)
			k.latest[key] = k.next
			k.next++
		}
		return err
	})
}

func (k *keyedTopic) partition() metadata.Partition {
	return slices.Collect(k.Running[1].Catalog().Replicated())[0]
}

// primary returns the machine that leads the partition.
func (k *keyedTopic) primary() int {
	var leader uint64
	k.Await("a primary", func() bool { leader = k.Running[1].Primary(k.partition()); return leader != 0 })
	return int(leader)
}

// startMove moves a replica to the node that has none.
func (k *keyedTopic) startMove(from int) {
	k.T.Helper()
	to := slices.IndexFunc([]uint8{0, 1, 2}, func(id uint8) bool { return !k.partition().Holds(id) }) + 1
	k.With(1, func(ctx context.Context, c *client.Client) error {
		return c.MoveReplica(ctx, "s", "t", 0, fmt.Sprint("n", from), fmt.Sprint("n", to))
	})
}

// delayLinks sets the longest delay between any two nodes; 0 = the usual one.
func (k *keyedTopic) delayLinks(most time.Duration) {
	for from := range k.Running {
		for to := range k.Running {
			k.Net.SlowDown(fleet.HostOf(from), fleet.HostOf(to), most)
		}
	}
}

// expectCompacted waits until both replicas have only the survivors, and reads them through every node.
func (k *keyedTopic) expectCompacted() {
	k.T.Helper()
	k.AwaitReady()
	k.Await("the last pass", func() bool {
		counts := k.MessageCounts()
		return counts[1] == uint64(len(k.latest)) && counts[2] == counts[1] && counts[3] == counts[1]
	})
	var want []uint64
	for _, offset := range k.latest {
		want = append(want, offset)
	}
	slices.Sort(want)
	for i, s := range k.Running {
		var got []uint64
		for next := uint64(0); next < k.next; next = got[len(got)-1] + 1 {
			polled, err := s.UnroutedPoll(k.T.Context(), &wire.PollMessages{
				Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.ID(0), Topic: wire.ID(0), Partition: wire.SomePartition(0),
				Strategy: wire.FromOffset(next), Count: imageKeys,
			})
			if err != nil || polled.Count == 0 {
				k.T.Fatalf("n%d has nothing from offset %d: %v", i, next, err)
			}
			for m := range polled.Messages() {
				if got = append(got, m.Offset); string(m.Payload) != valueAt(m.Offset) {
					k.T.Errorf("n%d has %.10q at offset %d", i, m.Payload, m.Offset)
				}
			}
		}
		if failures := s.CompactionStats().Failures; !slices.Equal(got, want) || failures > 0 {
			k.T.Errorf("n%d has the offsets %v after %d failed passes, want %v", i, got, failures, want)
		}
	}
}

func TestCompactedPartitionMoves(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		k := startKeyedTopic(f)
		k.update(1, "none")
		k.update(2, "1")
		k.expectCompacted()
		k.startMove(k.primary()) // after a pass
		k.expectCompacted()

		for i, movePrimary := range []bool{false, true} { // while an image is half written
			k.update(16, fmt.Sprint(3+i))
			from := k.primary()
			primary := k.Running[from]
			if members := k.partition().Members; !movePrimary {
				from = int(members[0]+members[1]) + 2 - from
			}
			k.delayLinks(200 * time.Millisecond)
			k.Await("a pass", func() bool { return primary.CompactionStats().Pending > 0 })
			passes, commit := primary.CompactionStats().Passes, primary.CommitIndex(k.partition())
			k.Await("kept records", func() bool { return primary.CommitIndex(k.partition()) >= commit+3 })
			k.startMove(from)
			k.Await("the move", func() bool { return k.partition().Moving() })
			if stats := primary.CompactionStats(); stats.Pending == 0 || stats.Passes != passes {
				t.Fatalf("the pass has ended before the move: %+v", stats)
			}
			k.Await("the end of the move", func() bool { return !k.partition().Moving() })
			k.delayLinks(0)
			k.expectCompacted()
		}
	})
}
