package server

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// A follower that was down needs entries above its new frame limit, and appends that add up to more than it.
func TestStoredBatchesOutliveALowerLimit(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		r := n.login(0)
		stream, topic := n.topicOn(r, 1)
		n.move(stream, topic, 0, 0)
		n.halt(2)
		large := strings.Repeat("x", 300<<10)
		r.replay(stream, topic, wire.PartitionID(0), large)

		n.change = func(c *Config) { c.Bus.MaxMessage = 64 << 10 }
		n.restart(2)
		eventually(t, func() bool {
			g := n.group(2, stream, topic, 0)
			return g != nil && g.Log().NextOffset() == 1
		})
		q := pollRequest(stream, topic, 0, 0, 1)
		q.AutoCommit = true // forwarded to the primary
		if got, _ := n.login(2).poll(q); len(got) != 1 || got[0] != large {
			t.Errorf("polled %d messages", len(got))
		}

		// The primary's limit applies to what a node with a higher one forwards.
		n.move(stream, topic, 0, 2)
		r = n.login(0)
		r.want(sendTo(t, stream, topic, 0, large), wire.ErrTooBigMessagePayload)
		if sent := r.replay(stream, topic, wire.PartitionID(0), "small"); sent.BaseOffset != 1 {
			t.Errorf("the next message has offset %d", sent.BaseOffset)
		}
	})
}
