package cluster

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestStandaloneGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		f.CreateTopic(1)
		f.Send(1, "a")
		kafkaID := f.Running[1].Catalog().KafkaClusterID()
		f.Refused(2, "standalone node: restart it", fleet.Joining(1))
		f.Stop(1)

		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Start(3, fleet.Joining(2), func(c *server.Config) { c.Zone = "z" })
		f.Settle()
		f.Send(3, "b")
		f.Start(4, fleet.Joining(9, 3)) // nothing runs on the first seed
		f.Settle()
		f.Send(4, "c")
		if f.Running[4].Catalog().KafkaClusterID() != kafkaID || f.Entry(4, "n3").Zone != "z" {
			t.Error("the Kafka cluster ID has changed, or the zone is lost")
		}

		f.Remove(4, 1)
		if err := f.Try(1, fleet.First); !errors.Is(err, server.ErrRemoved) {
			t.Fatalf("the removed node starts: %v", err)
		}
		f.Settle()
		for i := 2; i <= 4; i++ {
			f.Stop(i)
		}
		for i := 2; i <= 4; i++ {
			f.Start(i, fleet.Joining(1))
		}
		f.Settle()
		f.Expect(2, "a", "b", "c")
		f.With(3, func(ctx context.Context, c *client.Client) error { // the IDs now begin with a gap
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
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Settle()
		for want, change := range map[string]func(*server.Config){
			"different secret":          func(c *server.Config) { c.Cluster.Secret += "!" },
			`already named "n2"`:        func(c *server.Config) { c.NodeName = "n2" },
			`cluster.name: got "other"`: func(c *server.Config) { c.Cluster.Name = "other" },
			"cannot reach this node at": func(c *server.Config) { c.Cluster.Address = "127.0.0.99:18090" },
			"encryption.enabled: got tr": func(c *server.Config) {
				c.Crypt.Enabled, c.Crypt.Key = true, base64.StdEncoding.EncodeToString(make([]byte, 32))
			},
		} {
			f.Refused(3, want, fleet.Joining(1), change)
		}
		f.Start(3, fleet.Joining(1)) // the refusals have left nothing behind
		f.Stop(3)
		delete(f.Disks, 3) // as after a crash between its addition and its first write
		f.Start(3, fleet.Joining(2))
		f.Settle()
		f.Stop(3)
		f.Refused(3, `belongs to node "n3"`, fleet.Joining(1), func(c *server.Config) { c.NodeName = "x" })
		f.Refused(3, "cluster.enabled: got false", fleet.Standalone)
	})
}

// An empty directory under a known name replaces that node, also at another address. The first node must not found a second cluster.
func TestEmptiedNodesAreReplacedInPlace(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		before := *f.Entry(1, "n3")
		f.Stop(3)
		f.Start(7, fleet.Joining(2), func(c *server.Config) { c.NodeName = "n3" })
		f.Settle()
		if n := f.Entry(1, "n3"); n.ID != before.ID || n.Joined != before.Joined || n.Endpoints.Host != fleet.HostOf(7) {
			t.Errorf("%+v replaces %+v", n, before)
		}
		f.Stop(1)
		delete(f.Disks, 1)
		f.Start(1, fleet.First)
		f.Settle()
		f.Stop(2)
		f.Send(1, "b") // the quorum is now the two replacements
		f.Expect(7, "a", "b")
	})
}

// A founder with seeds never founds a cluster while one of them is unreachable, and joining nodes never found one.
func TestEmptyNodesDoNotFoundASecondCluster(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startAll := func(nodes ...int) []error {
			errs := make([]error, len(nodes))
			var wg sync.WaitGroup
			for at, i := range nodes {
				wg.Go(func() {
					errs[at] = f.Try(i, fleet.Founder(1, 1), fleet.Joining(1, 2, 3), func(c *server.Config) {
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
		f.Settle()
		for i := range f.Running {
			f.Stop(i)
		}
		delete(f.Disks, 1)
		if startAll(1)[0] == nil {
			t.Fatal("the emptied founder started alone")
		}
		if err := errors.Join(startAll(1, 2, 3)...); err != nil {
			t.Fatal(err)
		}
		f.Settle()
	})
}

// Node 1 is away while it is removed and its ID is reused. Node 3 is away while all other nodes are replaced.
func TestNodesThatWereAway(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Start(4, fleet.Joining(1))
		f.Settle()
		f.Stop(1)
		f.Remove(2, 1)
		f.Settle()
		f.Start(5, fleet.Joining(2))
		f.Settle()
		if n := f.Entry(5, "n5"); n.ID != 0 {
			t.Fatalf("the ID was not reused: %+v", n)
		}
		f.Start(1, fleet.Founder(1, 3))
		f.AwaitRemoved(1)
		f.Refused(1, server.ErrRemoved.Error(), fleet.Founder(1, 3))

		f.Stop(3)
		f.Start(6, fleet.Joining(5))
		f.Start(7, fleet.Joining(5))
		f.Start(9, fleet.Joining(5))
		f.Await("the new nodes", func() bool { return len(f.Running[5].Catalog().NodeTable().Active()) == 7 })
		for _, i := range []int{2, 4, 5} {
			f.Remove(6, i)
		}
		f.Disks[8] = f.Disks[3] // it returns at another address, so only its seed connects it to the cluster
		f.Start(8, fleet.Joining(7), func(c *server.Config) { c.NodeName = "n3" })
		f.Settle()
		f.Expect(8, "a")
		if record, err := nodedir.ReadMembership(f.Disks[8], fleet.DataDir); err != nil || record.Node != 3 {
			t.Errorf("%+v, %v", record, err)
		}
	})
}
