package server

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
	"github.com/whippetmq/whippet/wire"
)

func TestFirstTopicOfNewClusterHasDefaultFactor(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), defaultFactor("1"))
		}
		f.await("the root user", func() bool { return f.running[1].Catalog().Bootstrapped() })
		if !f.running[1].Catalog().NodeTable().Seeded() {
			t.Error("clients can log in before the node table exists")
		}
		f.createTopic(1)
		f.awaitReplicas(1, 1, 2)
	})
}

// The refusal names a way out, which must work.
func TestDeadNodeWithFactorTwoIsReplacedAndThenRemoved(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first, defaultFactor("2"))
		f.start(2, joining(1), defaultFactor("2"))
		f.start(3, joining(1), defaultFactor("2"))
		f.settle()
		f.createTopic(1)
		f.send(1, "a")
		f.wipe(3)
		time.Sleep(10 * time.Second) // virtual: the others notice
		f.with(1, func(ctx context.Context, c *client.Client) error {
			err := c.RemoveNode(ctx, wire.RemoveNode{Name: "n3", Dead: true, Discard: true})
			if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "start a node named n3 with an empty data directory") {
				return fmt.Errorf("the removal is not refused with a way out: %w", err)
			}
			return nil
		})
		f.start(4, joining(1), func(c *Config) { c.NodeName = "n3" })
		f.awaitReady()
		f.with(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n3"})
		})
		f.awaitRemoved(4)
		f.expect(2, "a")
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		f.stop(3)
		breakPartitions(t, f.disks[3], filepath.Join(dataDir, store.StreamsDir))
		f.start(3, joining(1))
		f.await("the failure", func() bool { return f.running[3].Condition() == "4 fenced" })
		for i, n := range f.messageCounts() {
			if n != joinPartitions {
				t.Errorf("n%d counts %d messages", i, n)
			}
		}
		f.expect(3, "a")
	})
}

func TestJoinOverTLS(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		tls := func(c *Config) { c.Cluster.TLS.Enabled, c.Cluster.TLS.SelfSigned = true, true }
		peer := func(c *Config) { c.Cluster.Enabled, c.Cluster.Join = true, []string{hostOf(1) + ":18090"} }
		f.start(1, first, tls)
		f.createTopic(1)
		f.send(1, "a")
		f.refused(2, "the same cluster.tls settings", peer)
		f.refused(2, "its peer address", joining(1), tls)
		f.refused(2, "different secret", peer, tls, func(c *Config) { c.Cluster.Secret += "!" })
		f.refused(2, "different secret", peer, tls, func(c *Config) { c.Cluster.AuthEnabled = false })
		f.start(2, peer, tls)
		f.settle()
		f.expect(2, "a")
	})
}

// One lost partition was created on the two nodes, and another has moved there.
func TestPartitionThatLostAllReplicasWaitsForDiscard(t *testing.T) {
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
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		at := slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) }) // n4 has no vote in the metadata
		created := partitions[at]
		moved := partitions[slices.IndexFunc(partitions, func(p metadata.Partition) bool { return !p.Holds(3) && !p.Holds(created.Members[0]) })]
		for i, from := range moved.Members {
			f.with(1, func(ctx context.Context, c *client.Client) error {
				return c.MoveReplica(ctx, "s", "t", moved.ID, fmt.Sprint("n", from+1), fmt.Sprint("n", created.Members[i]+1))
			})
			f.awaitReady()
		}
		voter, survivor := int(created.Members[0])+1, int(moved.Members[0])+1
		f.wipe(voter, 4)
		f.start(voter, joining(survivor), manual)
		f.start(4, joining(survivor), manual)
		time.Sleep(20 * time.Second) // virtual: many recovery elections
		for i := range f.running {
			f.with(i, func(ctx context.Context, c *client.Client) error {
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
		f.with(survivor, func(ctx context.Context, c *client.Client) error {
			for _, p := range partitions {
				lost := p.ID == moved.ID || slices.Equal(p.Members, created.Members)
				if err := c.DiscardPartition(ctx, "s", "t", p.ID); lost != (err == nil) {
					t.Errorf("discard partition %d on %v: %v", p.ID, p.Members, err)
				}
			}
			return nil
		})
		f.awaitReady()
		f.send(4, "b")
	})
}

// A lost partition that is being moved answers no request for its statistics. That must not weaken the checks of other partitions.
func TestOnlyLostSoleReplicaIsDiscarded(t *testing.T) {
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
		partitions := slices.Collect(f.running[1].Catalog().Replicated())
		f.wipe(4)
		f.start(4, joining(1))
		f.await("the failure", func() bool { return f.running[4].Condition() == "1 fenced" })
		f.with(1, func(ctx context.Context, c *client.Client) error {
			return c.RemoveNode(ctx, wire.RemoveNode{Name: "n4"})
		})
		time.Sleep(10 * time.Second) // virtual: the move begins, and stalls
		lost := slices.IndexFunc(partitions, func(p metadata.Partition) bool { return p.Holds(3) })
		f.with(1, func(ctx context.Context, c *client.Client) error {
			for _, p := range slices.Delete(slices.Clone(partitions), lost, lost+1) {
				if err := c.DiscardPartition(ctx, "s", "t", p.ID); !errors.Is(err, client.ErrRefused) {
					t.Errorf("discard of the healthy partition %d: %v", p.ID, err)
				}
			}
			return c.DiscardPartition(ctx, "s", "t", uint32(lost))
		})
		f.awaitRemoved(4)
	})
}
