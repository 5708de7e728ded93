package protocol

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Short-lived clients that leave without a logout must not push the sessions of connected clients out of the table.
func TestAbandonedSessionsDoNotEvictLiveOnes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const limit = 8
		n := fleet.StartNodes(f, func(c *server.Config) { c.Metadata.MaxClients = limit })
		old, live := n.Login(0), fleet.NewLeasedSession(t)
		first, second := live.Login(n.S[0], fleet.RootCredentials), live.Bind(n.S[1])
		for i := range 2 * limit {
			node, brief := n.S[i%3], fleet.NewLeasedSession(t)
			link := brief.Login(node, fleet.RootCredentials)
			brief.Must(link, &wire.GetStreams{}) // the node has applied the login
			link.Conn.Close()
			fleet.Eventually(t, func() bool { return len(node.Machine.Sessions()) < limit })
			if i == limit {
				first.Conn.Close() // the session still has a connection to another node
			}
		}
		live.Must(second, &wire.CreateStream{Name: "a"})
		old.Must(&wire.GetStreams{}, new(wire.Streams))
	})
}

func TestPollsContinueWhenALaggingNodeMissesTheEndOfTheSession(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const limit = 8
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka, func(c *server.Config) { c.Metadata.MaxClients = limit })
		}
		f.Settle()
		f.CreateTopic(1)
		leader := f.Running[1].KnownMetadataLeader()
		f.Await("a transfer", func() bool { return f.Running[leader].Lead(t.Context(), "s.t", 0) == nil })
		lagging := leader%3 + 1
		c := f.Connect(lagging)
		poll := func() time.Duration {
			began := time.Now()
			q := client.PollRequest{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 1}
			if _, err := c.Poll(t.Context(), q); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		poll()
		defer f.HoldBackCatalog(lagging, 3)()
		for range limit {
			f.LoginFrames011(leader)
		}
		if took := poll(); took > 500*time.Millisecond {
			t.Errorf("the poll took %v", took)
		}
	})
}
