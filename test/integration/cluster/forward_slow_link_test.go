package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// Node 0 has queued about 15 s of entries for node 1, and forwards sends to it.
func TestForwardedSendsDoNotWaitBehindReplication(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const busy, forwarded = 0, 1
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 2)
		n.Move(stream, topic, busy, 0)
		n.Move(stream, topic, forwarded, 1)
		r.Send(stream, topic, wire.PartitionID(forwarded), "before")
		f.Net.Limit(fleet.HostOf(0), fleet.HostOf(1), simnet.Capacity{Rate: 256 << 10, Window: 32 << 10})
		defer f.Net.Limit(fleet.HostOf(0), fleet.HostOf(1), simnet.Capacity{})
		for range 8 {
			r.Send(stream, topic, wire.PartitionID(busy), strings.Repeat("x", 500<<10))
		}
		for range 60 {
			began := time.Now()
			if r.Send(stream, topic, wire.PartitionID(forwarded), "during"); time.Since(began) > time.Second {
				t.Fatalf("a forwarded send took %v", time.Since(began))
			}
		}
	})
}
