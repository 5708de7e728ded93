package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/wire"
)

func TestStandaloneGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, standalone)
		f.createTopic(1)
		f.send(1, "a")
		kafkaID := f.running[1].Catalog().KafkaClusterID()
		f.refused(2, "standalone node: restart it", joining(1))
		f.stop(1)

		f.start(1, first)
		f.start(2, joining(1))
		f.start(3, joining(2), func(c *Config) { c.Zone = "z" })
		f.settle()
		f.send(3, "b")
		f.start(4, joining(9, 3)) // nothing runs on the first seed
		f.settle()
		f.send(4, "c")
		if f.running[4].Catalog().KafkaClusterID() != kafkaID || f.entry(4, "n3").Zone != "z" {
			t.Error("the Kafka cluster ID has changed, or the zone is lost")
		}

		f.remove(4, 1)
		if err := f.try(1, first); !errors.Is(err, ErrRemoved) {
			t.Fatalf("the removed node starts: %v", err)
		}
		f.settle()
		for i := 2; i <= 4; i++ {
			f.stop(i)
		}
		for i := 2; i <= 4; i++ {
			f.start(i, joining(1))
		}
		f.settle()
		f.expect(2, "a", "b", "c")
		f.with(3, func(ctx context.Context, c *client.Client) error { // the IDs now begin with a gap
			status, err := c.ClusterStatus(ctx, true)
			if err != nil {
				return err
			}
			for _, g := range status.Groups {
				if len(status.Nodes) != 3 || g.Primary > 2 || slices.ContainsFunc(g.Followers, func(f wire.FollowerState) bool { return f.Node > 2 }) {
					return fmt.Errorf("%+v does not refer to %+v", g, status.Nodes)
				}
			}
			return nil
		})
	})
}

func TestJoinIsRefused(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first)
		f.start(2, joining(1))
		f.settle()
		for want, change := range map[string]func(*Config){
			"different secret":          func(c *Config) { c.Cluster.Secret += "!" },
			`already named "n2"`:        func(c *Config) { c.NodeName = "n2" },
			`cluster.name: got "other"`: func(c *Config) { c.Cluster.Name = "other" },
			"cannot reach this node at": func(c *Config) { c.Cluster.Address = "127.0.0.99:18090" },
			"encryption.enabled: got tr": func(c *Config) {
				c.Crypt.Enabled, c.Crypt.Key = true, base64.StdEncoding.EncodeToString(make([]byte, 32))
			},
		} {
			f.refused(3, want, joining(1), change)
		}
		f.start(3, joining(1)) // the refusals have left nothing behind
		f.stop(3)
		delete(f.disks, 3) // as after a crash between its addition and its first write
		f.start(3, joining(2))
		f.settle()
		f.stop(3)
		f.refused(3, `belongs to node "n3"`, joining(1), func(c *Config) { c.NodeName = "x" })
		f.refused(3, "cluster.enabled: got false", standalone)
	})
}

// An empty directory under a known name replaces that node, also at another address. The first node must not found a second cluster.
func TestEmptiedNodesAreReplacedInPlace(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		before := *f.entry(1, "n3")
		f.stop(3)
		f.start(7, joining(2), func(c *Config) { c.NodeName = "n3" })
		f.settle()
		if n := f.entry(1, "n3"); n.ID != before.ID || n.Joined != before.Joined || n.Endpoints.Host != hostOf(7) {
			t.Errorf("%+v replaces %+v", n, before)
		}
		f.stop(1)
		delete(f.disks, 1)
		f.start(1, first)
		f.settle()
		f.stop(2)
		f.send(1, "b") // the quorum is now the two replacements
		f.expect(7, "a", "b")
	})
}

// A founder with seeds never founds a cluster while one of them is unreachable, and joining nodes never found one.
func TestEmptyNodesDoNotFoundASecondCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		startAll := func(nodes ...int) []error {
			errs := make([]error, len(nodes))
			var wg sync.WaitGroup
			for at, i := range nodes {
				wg.Go(func() {
					errs[at] = f.try(i, founder(1, 1), joining(1, 2, 3), func(c *Config) {
						if i != 1 {
							c.ReplicaID = -1
						}
					})
				})
			}
			wg.Wait()
			return errs
		}
		if errs := startAll(2, 3); slices.Contains(errs, nil) {
			t.Fatalf("nodes started without their founder: %v", errs)
		}
		if err := errors.Join(startAll(1, 2, 3)...); err != nil {
			t.Fatal(err)
		}
		f.settle()
		for i := range f.running {
			f.stop(i)
		}
		delete(f.disks, 1)
		if startAll(1)[0] == nil {
			t.Fatal("the emptied founder started alone")
		}
		if err := errors.Join(startAll(1, 2, 3)...); err != nil {
			t.Fatal(err)
		}
		f.settle()
	})
}

// Node 1 is away while it is removed and its ID is reused. Node 3 is away while all other nodes are replaced.
func TestNodesThatWereAway(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3))
		}
		f.createTopic(1)
		f.send(1, "a")
		f.start(4, joining(1))
		f.settle()
		f.stop(1)
		f.remove(2, 1)
		f.settle()
		f.start(5, joining(2))
		f.settle()
		if n := f.entry(5, "n5"); n.ID != 0 {
			t.Fatalf("the ID was not reused: %+v", n)
		}
		f.start(1, founder(1, 3))
		f.awaitRemoved(1)
		f.refused(1, ErrRemoved.Error(), founder(1, 3))

		f.stop(3)
		f.start(6, joining(5))
		f.start(7, joining(5))
		f.start(9, joining(5))
		f.await("the new nodes", func() bool { return len(f.running[5].Catalog().NodeTable().Active()) == 7 })
		for _, i := range []int{2, 4, 5} {
			f.remove(6, i)
		}
		f.disks[8] = f.disks[3] // it returns at another address, so only its seed connects it to the cluster
		f.start(8, joining(7), func(c *Config) { c.NodeName = "n3" })
		f.settle()
		f.expect(8, "a")
		if record, err := nodedir.ReadMembership(f.disks[8], dataDir); err != nil || record.Node != 3 {
			t.Errorf("%+v, %v", record, err)
		}
	})
}
