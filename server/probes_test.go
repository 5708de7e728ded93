package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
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

// A node that can store nothing is not ready. A restart would not help, and its clients still read and delete, so no other probe fails.
func TestProbesWhileAllDisksAreFull(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			for node := 1; node <= nodes; node++ {
				f.Start(node, fleet.Founder(node, nodes), func(c *server.Config) { c.HTTP.Enabled = true })
			}
			f.Settle()
			admin := f.Connect(1)
			_, err := admin.EnsureTopic(t.Context(), "s", "t", client.TopicConfig{Partitions: 1})
			if err != nil {
				t.Fatal(err)
			}
			expect := func(readyz int) {
				for node := 1; node <= nodes; node++ {
					for path, want := range map[string]int{"/readyz": readyz, "/readyz?exclude=leaderless": 200, "/healthz": 200, "/servingz": 200} {
						f.Await(fmt.Sprintf("status %d for %s on %d nodes", want, path, nodes), func() bool {
							got, _ := f.CallHTTP(node, "GET", path, "", "")
							return got == want
						})
					}
				}
			}
			expect(200)
			for _, disk := range f.Disks {
				disk.SetCapacity(disk.Used() + 40<<20)
			}
			f.Await("a refused record", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				_, err := admin.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 1<<20)})
				return err != nil
			})
			for _, disk := range f.Disks { // the records stop once a majority is full
				disk.SetCapacity(disk.Used())
			}
			expect(503)
			if got := f.Running[1].Condition(); !strings.Contains(got, "disk full") {
				t.Errorf("the condition is %q", got)
			}
			for _, disk := range f.Disks {
				disk.SetCapacity(1 << 40)
			}
			expect(200)
		})
	}
}
