package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestFirstTopicOfNewClusterHasDefaultFactor(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.DefaultFactor("1"))
		}
		f.Await("the root user", func() bool { return f.Running[1].Catalog().Bootstrapped() })
		if !f.Running[1].Catalog().NodeTable().Seeded() {
			t.Error("clients can log in before the node table exists")
		}
		f.CreateTopic(1)
		f.AwaitReplicas(1, 1, 2)
	})
}

// The refusal names a way out, which must work.
func TestDeadNodeWithFactorTwoIsReplacedAndThenRemoved(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First, fleet.DefaultFactor("2"))
		f.Start(2, fleet.Joining(1), fleet.DefaultFactor("2"))
		f.Start(3, fleet.Joining(1), fleet.DefaultFactor("2"))
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Wipe(3)
		time.Sleep(10 * time.Second) // virtual: the others notice
		f.With(1, func(ctx context.Context, c *client.Client) error {
			err := c.RemoveNode(ctx, wire.RemoveNode{Name: "n3", Dead: true, Discard: true})
			if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "start a node named n3 with an empty data directory") {
				return fmt.Errorf("the removal is not refused with a way out: %w", err)
			}
			return nil
		})
		f.Start(4, fleet.Joining(1), func(c *server.Config) { c.NodeName = "n3" })
		f.AwaitReady()
		f.With(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n3"})
		})
		f.AwaitRemoved(4)
		f.Expect(2, "a")
	})
}

// breakPartitions puts a file in the place of each partition's directory.
func breakPartitions(t *testing.T, disk *vfs.Mem, dir string) {
	entries, err := disk.List(dir)
	if slices.ContainsFunc(entries, func(e vfs.DirEntry) bool { return !e.Dir }) {
		err, entries = errors.Join(disk.RemoveAll(dir), vfs.ReplaceFile(disk, dir, nil)), nil
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		breakPartitions(t, disk, filepath.Join(dir, e.Name))
	}
}

func TestFailedReplicaDoesNotReadAsEmpty(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Stop(3)
		breakPartitions(t, f.Disks[3], filepath.Join(fleet.DataDir, store.StreamsDir))
		f.Start(3, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[3].Condition() == "4 fenced" })
		for i, n := range f.MessageCounts() {
			if n != fleet.JoinPartitions {
				t.Errorf("n%d counts %d messages", i, n)
			}
		}
		f.Expect(3, "a")
	})
}

func TestJoinOverTLS(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		tls := func(c *server.Config) { c.Cluster.TLS.Enabled, c.Cluster.TLS.SelfSigned = true, true }
		peer := func(c *server.Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{fleet.HostOf(1) + ":18090"} }
		f.Start(1, fleet.First, tls)
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Refused(2, "the same cluster.tls settings", peer)
		f.Refused(2, "its peer address", fleet.Joining(1), tls)
		f.Refused(2, "different secret", peer, tls, func(c *server.Config) { c.Cluster.Secret += "!" })
		f.Refused(2, "different secret", peer, tls, func(c *server.Config) { c.Cluster.AuthEnabled = false })
		f.Start(2, peer, tls)
		f.Settle()
		f.Expect(2, "a")
	})
}

// One lost partition was created on the two nodes, and another has moved there.
func TestPartitionThatLostAllReplicasWaitsForDiscard(t *testing.T) {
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
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		at := slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) }) // n4 has no vote in the metadata
		created := partitions[at]
		moved := partitions[slices.IndexFunc(partitions, func(p metadata.Partition) bool { return !p.Holds(3) && !p.Holds(created.Members[0]) })]
		for i, from := range moved.Members {
			f.With(1, func(ctx context.Context, c *client.Client) error {
				return c.MoveReplica(ctx, "s", "t", moved.ID, fmt.Sprint("n", from+1), fmt.Sprint("n", created.Members[i]+1))
			})
			f.AwaitReady()
		}
		voter, survivor := int(created.Members[0])+1, int(moved.Members[0])+1
		f.Wipe(voter, 4)
		f.Start(voter, fleet.Joining(survivor), manual)
		f.Start(4, fleet.Joining(survivor), manual)
		time.Sleep(20 * time.Second) // virtual: many recovery elections
		for i := range f.Running {
			f.With(i, func(ctx context.Context, c *client.Client) error {
				for _, p := range []uint32{created.ID, moved.ID} {
					ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
					_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromFirst(), Count: 1})
					if cancel(); err == nil {
						t.Errorf("n%d reads the lost partition %d as empty", i, p)
					}
				}
				return nil
			})
		}
		f.With(survivor, func(ctx context.Context, c *client.Client) error {
			for _, p := range partitions {
				lost := p.ID == moved.ID || slices.Equal(p.Members, created.Members)
				if err := c.DiscardPartition(ctx, "s", "t", p.ID); lost != (err == nil) {
					t.Errorf("discard partition %d on %v: %v", p.ID, p.Members, err)
				}
			}
			return nil
		})
		f.AwaitReady()
		f.Send(4, "b")
	})
}

// A lost partition that is being moved answers no request for its statistics. That must not weaken the checks of other partitions.
func TestOnlyLostSoleReplicaIsDiscarded(t *testing.T) {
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
		partitions := slices.Collect(f.Running[1].Catalog().Replicated())
		f.Wipe(4)
		f.Start(4, fleet.Joining(1))
		f.Await("the failure", func() bool { return f.Running[4].Condition() == "1 fenced" })
		f.With(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n4"})
		})
		time.Sleep(10 * time.Second) // virtual: the move begins, and stalls
		lost := slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) })
		f.With(1, func(ctx context.Context, c *client.Client) error {
			for _, p := range slices.Delete(slices.Clone(partitions), lost, lost+1) {
				if err := c.DiscardPartition(ctx, "s", "t", p.ID); !errors.Is(err, client.ErrRefused) {
					t.Errorf("discard of the healthy partition %d: %v", p.ID, err)
				}
			}
			return c.DiscardPartition(ctx, "s", "t", uint32(lost))
		})
		f.AwaitRemoved(4)
	})
}

// The documentation of package fleet shows this test.
func TestNodeCatchesUpAfterAKill(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3) // nodes 1 to 3, and the record "a" in each partition of the topic "s.t"
		f.Kill(3)
		f.Send(1, "b")
		f.Start(3, fleet.Joining(1))
		f.Settle()
		f.Expect(3, "a", "b")
	})
}
