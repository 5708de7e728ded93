package protocol

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A follower that was down needs entries above its new frame limit, and appends that add up to more than it.
func TestStoredBatchesOutliveALowerLimit(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 0)
		n.Halt(2)
		large := strings.Repeat("x", 300<<10)
		r.Replay(stream, topic, wire.PartitionID(0), large)

		n.Change = func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 }
		n.Restart(2)
		fleet.Eventually(t, func() bool {
			g := n.Group(2, stream, topic, 0)
			return g != nil && g.Log().NextOffset() == 1
		})
		q := fleet.PollRequest(stream, topic, 0, 0, 1)
		q.AutoCommit = true // forwarded to the primary
		if got, _ := n.Login(2).Poll(q); len(got) != 1 || got[0] != large {
			t.Errorf("polled %d messages", len(got))
		}

		// The primary's limit applies to what a node with a higher one forwards.
		n.Move(stream, topic, 0, 2)
		r = n.Login(0)
		r.Want(fleet.SendTo(t, stream, topic, 0, large), wire.ErrTooBigMessagePayload)
		if sent := r.Replay(stream, topic, wire.PartitionID(0), "small"); sent.BaseOffset != 1 {
			t.Errorf("the next message has offset %d", sent.BaseOffset)
		}
	})
}
