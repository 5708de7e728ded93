package server_test

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

// withHTTP gives every start of a node an HTTP port.
func withHTTP(t *testing.T) fleet.Option {
	return func(o *fleet.Setup) {
		var err error
		if o.HTTP, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
}

// probe returns the status of a health probe.
func probe(t *testing.T, s *fleet.Node, path string) int {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return fleet.DialAddr(ctx, s.HTTPAddr()) }
	reply, err := (&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}).Get("http://" + s.Bound().HTTP + path)
	if err != nil {
		t.Fatal(err)
	}
	_ = reply.Body.Close()
	return reply.StatusCode
}

// One partition without a primary stops a rolling restart, but takes no node away from the clients.
func TestProbesWithLeaderlessPartition(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const caughtUp = "/readyz?exclude=leaderless"
		n := fleet.StartNodes(f, func(c *server.Config) { c.HTTP.Enabled = true })
		n.Settled(n.TopicOn(n.Login(0), 1))
		fleet.Eventually(t, func() bool { return probe(t, n.S[1], caughtUp) == 200 })
		n.Halt(1)
		f.ReplaceWithFile(1, f.Only(1, "streams/0/topics/0/partitions/*"))
		n.Restart(1)

		// The partition depends on both other nodes now, so a rolling restart must not go on.
		fleet.Eventually(t, func() bool {
			r := n.S[1].Broker.Readiness()
			return r.Metadata == broker.Healthy && r.Conditions[broker.Fenced]+r.Conditions[broker.Failed] == 1 && probe(t, n.S[1], caughtUp) == 503
		})
		n.Halt(2)
		for _, s := range n.S[:2] {
			fleet.Eventually(t, func() bool {
				return probe(t, s, "/readyz") == 503 && probe(t, s, "/servingz") == 200 && probe(t, s, caughtUp) == 200
			})
		}
		n.Halt(1)
		fleet.Eventually(t, func() bool { return probe(t, n.S[0], "/servingz") == 503 && probe(t, n.S[0], "/healthz") == 200 })
	})
}
