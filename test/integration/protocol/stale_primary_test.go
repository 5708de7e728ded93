package server

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// A primary that has lost its quorum may have a successor that knows the producer. Its refusal would end the producer's epoch.
func TestUnconfirmedPrimaryDoesNotRefuseASequence(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, func(c *Config) { c.Cluster.Forwarding = false })
		stream, topic := n.topicOn(n.login(n.leader()), 1)
		primary := n.settled(stream, topic)[0]
		w, group := newPartitionWriter(t, n.s[primary], stream, topic), n.group(primary, stream, topic, 0)
		frame := w.producerFrame(wire.PartitionID(0), 0, 5, "a")
		n.crash((primary + 1) % 3)
		n.crash((primary + 2) % 3)
		eventually(t, func() bool { // until the lease has run out
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			return group.VerifyLeader(ctx) != nil
		})
		w.write(frame)
		if code := w.read().code(); code != wire.ErrTransientNotAccepted && code != 89 {
			t.Errorf("code %d, want one that the client retries", code)
		}
	})
}
