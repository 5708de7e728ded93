package server

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/whippetmq/whippet/internal/node/broker"
)

// withHTTP gives every start of a node an HTTP port.
func withHTTP(t *testing.T) setupOption {
	return func(o *setup) {
		var err error
		if o.HTTP, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
}

// probe returns the status of a health probe.
func probe(t *testing.T, s *fleetNode, path string) int {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return dialAddr(ctx, s.HTTPAddr()) }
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const caughtUp = "/readyz?exclude=leaderless"
		n := startNodes(f, func(c *Config) { c.HTTP.Enabled = true })
		n.settled(n.topicOn(n.login(0), 1))
		eventually(t, func() bool { return probe(t, n.s[1], caughtUp) == 200 })
		n.halt(1)
		f.replaceWithFile(1, f.only(1, "streams/0/topics/0/partitions/*"))
		n.restart(1)

		// The partition depends on both other nodes now, so a rolling restart must not go on.
		eventually(t, func() bool {
			r := n.s[1].Broker.Readiness()
			return r.Metadata == broker.Healthy && r.Conditions[broker.Fenced]+r.Conditions[broker.Failed] == 1 && probe(t, n.s[1], caughtUp) == 503
		})
		n.halt(2)
		for _, s := range n.s[:2] {
			eventually(t, func() bool {
				return probe(t, s, "/readyz") == 503 && probe(t, s, "/servingz") == 200 && probe(t, s, caughtUp) == 200
			})
		}
		n.halt(1)
		eventually(t, func() bool { return probe(t, n.s[0], "/servingz") == 503 && probe(t, n.s[0], "/healthz") == 200 })
	})
}
