package storage

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A graceful shutdown stores every HTTP send that was answered with 202, although its partition is not open yet and its client is gone.
func TestShutdownStoresUnacknowledgedSends(t *testing.T) {
	t.Parallel()
	const sends = 20
	dir, blocked := t.TempDir(), make(chan struct{})
	s := fleet.Start(t, func(c *server.Config) { c.Path, c.HTTP.Enabled, c.HTTP.Address = dir, true, "127.0.0.1:0" },
		fleet.WithFS(vfs.NewFaulty(fleet.ModestDisk{FS: vfs.OS()}, func(op vfs.Op) error {
			if op.Kind == vfs.OpList && strings.Contains(op.Name, "partitions") {
				<-blocked
			}
			return nil
		})))
	unblock := sync.OnceFunc(func() { close(blocked) })
	defer unblock()
	root := fleet.Login(t, s)
	token := root.NewToken("t")
	root.Must(&wire.CreateStream{Name: "s"}, nil)
	root.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1}, nil)
	address := s.Bound().HTTP
	for range sends {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/streams/s/topics/t/messages?ack=none",
			strings.NewReader(`{"partitioning":{"kind":"balanced","value":""},"messages":[{"payload":"eA=="}]}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Close = true
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusAccepted {
			t.Fatal(resp.Status)
		}
	}

	closed := make(chan error, 1)
	go func() { closed <- s.Close(context.Background()) }()
	fleet.Eventually(t, func() bool { // until the shutdown has reached the HTTP gateway
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
	unblock()
	if err := <-closed; err != nil {
		t.Fatal(err)
	}

	root = fleet.Login(t, fleet.Start(t, func(c *server.Config) { c.Path = dir }))
	root.Send(wire.Name("s"), wire.Name("t"), wire.PartitionID(0), "after the restart")
	if got, _ := root.Poll(fleet.PollRequest(wire.Name("s"), wire.Name("t"), 0, 0, 100)); len(got) != sends+1 {
		t.Errorf("%d of %d accepted messages are stored", len(got)-1, sends)
	}
}
