package cluster

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The node has missed the topic, and its links to the other nodes have timed out.
func TestNodeThatWasCutOffRefusesToDiscardHealthyPartition(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		leader := f.Running[1].KnownMetadataLeader()
		lagging := leader%3 + 1
		c := f.LoginFrames011(lagging)
		release := f.HoldBackCatalog(lagging, 3)
		f.With(leader, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, "s", "new", client.TopicConfig{Partitions: 1})
			return err
		})
		release()
		c.Start(&wire.DiscardPartition{Stream: wire.Name("s"), Topic: wire.Name("new")})
		if reply := c.Await(); !regexp.MustCompile("has a (primary|quorum)").Match(reply.Body) {
			t.Errorf("got status %d and %q, want the refusal for a healthy partition", reply.Status, reply.Body)
		}
	})
}

// n4 has no vote, so it keeps its leader while it is cut off.
func TestLaggingMemberDoesNotAdmitNodeAsRemovedOne(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First)
		for i := 2; i <= 5; i++ {
			f.Start(i, fleet.Joining(1))
			f.Settle()
		}
		former := f.Entry(1, "n5").Joined
		f.Wipe(5)
		time.Sleep(3 * time.Second) // virtual: the others notice
		release := f.HoldBackCatalog(4, 3)
		f.Remove(1, 5)
		if f.Entry(4, "n5") == nil {
			t.Fatal("n4 does not lag")
		}
		release()
		f.Start(5, fleet.Joining(4))
		f.Await("n5 to be added as a new node", func() bool { n := f.Entry(1, "n5"); return n != nil && n.Joined != former })
		f.Settle()
	})
}
