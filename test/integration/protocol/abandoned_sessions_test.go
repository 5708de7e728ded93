package server

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// Short-lived clients that leave without a logout must not push the sessions of connected clients out of the table.
func TestAbandonedSessionsDoNotEvictLiveOnes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const limit = 8
		n := startNodes(f, func(c *Config) { c.Metadata.MaxClients = limit })
		old, live := n.login(0), newLeasedSession(t)
		first, second := live.login(n.s[0], rootCredentials), live.bind(n.s[1])
		for i := range 2 * limit {
			node, brief := n.s[i%3], newLeasedSession(t)
			link := brief.login(node, rootCredentials)
			brief.must(link, &wire.GetStreams{}) // the node has applied the login
			link.nc.Close()
			eventually(t, func() bool { return len(node.Machine.Sessions()) < limit })
			if i == limit {
				first.nc.Close() // the session still has a connection to another node
			}
		}
		live.must(second, &wire.CreateStream{Name: "a"})
		old.must(&wire.GetStreams{}, new(wire.Streams))
	})
}

func TestPollsContinueWhenALaggingNodeMissesTheEndOfTheSession(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const limit = 8
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), withKafka, func(c *Config) { c.Metadata.MaxClients = limit })
		}
		f.settle()
		f.createTopic(1)
		leader := f.running[1].KnownMetadataLeader()
		f.await("a transfer", func() bool { return f.running[leader].Lead(t.Context(), "s.t", 0) == nil })
		lagging := leader%3 + 1
		c := f.connect(lagging)
		poll := func() time.Duration {
			began := time.Now()
			q := client.PollRequest{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 1}
			if _, err := c.Poll(t.Context(), q); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		poll()
		defer f.holdBackCatalog(lagging, 3)()
		for range limit {
			f.loginFrames011(leader)
		}
		if took := poll(); took > 500*time.Millisecond {
			t.Errorf("the poll took %v", took)
		}
	})
}
