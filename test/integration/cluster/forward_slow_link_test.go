package server

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// Node 0 has queued about 15 s of entries for node 1, and forwards sends to it.
func TestForwardedSendsDoNotWaitBehindReplication(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const busy, forwarded = 0, 1
		n := startNodes(f, nil)
		r := n.login(0)
		stream, topic := n.topicOn(r, 2)
		n.move(stream, topic, busy, 0)
		n.move(stream, topic, forwarded, 1)
		r.send(stream, topic, wire.PartitionID(forwarded), "before")
		f.net.Limit(hostOf(0), hostOf(1), simnet.Capacity{Rate: 256 << 10, Window: 32 << 10})
		defer f.net.Limit(hostOf(0), hostOf(1), simnet.Capacity{})
		for range 8 {
			r.send(stream, topic, wire.PartitionID(busy), strings.Repeat("x", 500<<10))
		}
		for range 60 {
			began := time.Now()
			if r.send(stream, topic, wire.PartitionID(forwarded), "during"); time.Since(began) > time.Second {
				t.Fatalf("a forwarded send took %v", time.Since(began))
			}
		}
	})
}
