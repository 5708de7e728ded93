package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// The client of a cluster of one sends over its session, so only that can repeat a send. Without forwarding it has to follow the primary.
func TestGoClientRepeatsASendOnAnAddedNodeWithoutForwarding(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const pausedHost = "127.0.1.2"
		noForwarding := func(c *server.Config) { c.Cluster.Forwarding = false }
		f.Start(1, fleet.First, noForwarding)
		f.CreateTopic(1)
		c := f.Connect(1, client.WithDialer(f.Net.Dialer(pausedHost)))
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		send := func(text string) error {
			_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(text)})
			return err
		}
		if err := send("before"); err != nil {
			t.Fatal(err)
		}

		f.Net.Freeze(pausedHost, true)
		sent := make(chan error, 1)
		go func() { sent <- send("repeated") }()
		f.Start(2, fleet.Joining(1), noForwarding)
		f.With(1, func(ctx context.Context, c *client.Client) error {
			req := wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: "n2"}
			f.Await("a transfer to n2", func() bool { _, err := c.TransferLeader(ctx, req); return err == nil })
			return nil
		})
		f.Net.CloseAll(pausedHost)
		f.Net.Freeze(pausedHost, false)
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
	})
}
