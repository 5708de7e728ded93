package server

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// The node has missed the topic, and its links to the other nodes have timed out.
func TestNodeThatWasCutOffRefusesToDiscardHealthyPartition(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		leader := f.running[1].KnownMetadataLeader()
		lagging := leader%3 + 1
		c := f.loginFrames011(lagging)
		release := f.holdBackCatalog(lagging, 3)
		f.with(leader, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, "s", "new", client.TopicConfig{Partitions: 1})
			return err
		})
		release()
		c.start(&wire.DiscardPartition{Stream: wire.Name("s"), Topic: wire.Name("new")})
		if reply := c.await(); !regexp.MustCompile("has a (primary|quorum)").Match(reply.body) {
			t.Errorf("got status %d and %q, want the refusal for a healthy partition", reply.status, reply.body)
		}
	})
}

// n4 has no vote, so it keeps its leader while it is cut off.
func TestLaggingMemberDoesNotAdmitNodeAsRemovedOne(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first)
		for i := 2; i <= 5; i++ {
			f.start(i, joining(1))
			f.settle()
		}
		former := f.entry(1, "n5").Joined
		f.wipe(5)
		time.Sleep(3 * time.Second) // virtual: the others notice
		release := f.holdBackCatalog(4, 3)
		f.remove(1, 5)
		if f.entry(4, "n5") == nil {
			t.Fatal("n4 does not lag")
		}
		release()
		f.start(5, joining(4))
		f.await("n5 to be added as a new node", func() bool { n := f.entry(1, "n5"); return n != nil && n.Joined != former })
		f.settle()
	})
}
