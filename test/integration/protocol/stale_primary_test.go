package protocol

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A primary that has lost its quorum may have a successor that knows the producer. Its refusal would end the producer's epoch.
func TestUnconfirmedPrimaryDoesNotRefuseASequence(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Forwarding = false })
		stream, topic := n.TopicOn(n.Login(n.Leader()), 1)
		primary := n.Settled(stream, topic)[0]
		w, group := newPartitionWriter(t, n.S[primary], stream, topic), n.Group(primary, stream, topic, 0)
		frame := w.producerFrame(wire.PartitionID(0), 0, 5, "a")
		n.Crash((primary + 1) % 3)
		n.Crash((primary + 2) % 3)
		fleet.Eventually(t, func() bool { // until the lease has run out
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			return group.VerifyLeader(ctx) != nil
		})
		w.Write(frame)
		if code := w.Read().Code(); code != wire.ErrTransientNotAccepted && code != 89 {
			t.Errorf("code %d, want one that the client retries", code)
		}
	})
}
