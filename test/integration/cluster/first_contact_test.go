package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/server"
)

// awaitLinks waits until all running nodes are linked, but not for a heartbeat. Machine i must run the node with ID i.
func awaitLinks(f *fleet.Fleet) {
	f.T.Helper()
	poller := testwait.Poller{MinPause: time.Millisecond, MaxPause: time.Millisecond}
	linked := poller.Holds(testwait.Timeout, func() bool {
		for _, s := range f.Running {
			for i := range f.Running {
				if !s.Mesh.Node(uint64(i)).Connected() {
					return false
				}
			}
		}
		return true
	})
	if !linked {
		f.T.Fatal("timed out waiting for the links")
	}
	synctest.Wait() // the accepting side of the last link completes its handshake
}

func expectAllAlive(f *fleet.Fleet) {
	f.T.Helper()
	for on, s := range f.Running {
		for i := range f.Running {
			if !s.Mesh.Node(uint64(i)).Responds() {
				f.T.Errorf("n%d takes n%d for dead, although they have just connected", on, i)
			}
		}
	}
}

// The first heartbeat is answered up to three ticks after a link comes up. If the peer counted as dead meanwhile, metadata changes would
// not wait for it, and each node would campaign for all partitions of a new topic.
func TestNodeIsAliveBeforeItsFirstHeartbeat(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		slowTicks := func(c *server.Config) { c.Cluster.HeartbeatTimeout = 5 * time.Second }
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), slowTicks)
		}
		awaitLinks(f)
		expectAllAlive(f)

		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "s")
			if err == nil {
				_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 6})
			}
			return err
		})
		for _, p := range f.Running[1].Catalog().KafkaTopic("s.t").Partitions {
			f.Await("a primary", func() bool { return f.Running[1].Primary(p) != 0 })
			if got, want := f.Running[1].Primary(p), cluster.NodeID(p.Preferred); got != want {
				t.Errorf("the first primary of partition %d is n%d, want the preferred n%d", p.ID, got, want)
			}
		}

		f.Kill(3)
		f.Await("n3 to count as dead", func() bool { return !f.Running[1].Mesh.Node(3).Responds() && !f.Running[2].Mesh.Node(3).Responds() })
		f.Start(3, fleet.Founder(3, 3), slowTicks)
		awaitLinks(f)
		expectAllAlive(f)
	})
}
