package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// sessionCutter is a dialer that can end the session, which is the first connection, and keep the client from opening another.
type sessionCutter struct {
	next    client.Dialer
	once    sync.Once
	session net.Conn
	cut     atomic.Bool
}

func (d *sessionCutter) Dial(ctx context.Context, address string) (net.Conn, error) {
	if d.cut.Load() {
		return nil, errors.New("no route to host")
	}
	conn, err := d.next.Dial(ctx, address)
	d.once.Do(func() { d.session = conn })
	return conn, err
}

// A client that knows of a purge takes every message for a new one. A primary whose metadata lags must not serve it the purged ones.
func TestLaggingPrimaryServesNoPurgedMessages(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const maxFrame = 2 << 20
		n := fleet.StartNodes(f, func(c *server.Config) { c.Bus.MaxMessage = maxFrame })
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		leader := n.Leader()
		primary := (leader + 1) % 3
		cutter := &sessionCutter{next: f.Dialer()}
		routed, forwarded := f.Connect(leader), f.Connect(leader, client.WithRouting(false))
		sessionless := f.Connect(leader, client.WithDialer(cutter))
		_, err := routed.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 1})
		must(err)
		n.Settled(wire.Name("shop"), wire.Name("orders"))
		n.Move(wire.Name("shop"), wire.Name("orders"), 0, primary)
		_, err = routed.CreateConsumerGroup(ctx, "shop", "orders", "g")
		must(err)
		must(forwarded.JoinConsumerGroup(ctx, "shop", "orders", "g"))
		_, err = routed.Send(ctx, "shop", "orders", wire.PartitionID(0), client.Message{Payload: []byte("old")})
		must(err)

		consumers := map[*client.Client]wire.Consumer{forwarded: {Kind: wire.ConsumerGroup, ID: wire.Name("g")}}
		served := func(c *client.Client, wait time.Duration) bool {
			ctx, cancel := context.WithTimeout(ctx, wait)
			defer cancel()
			p, err := c.Poll(ctx, client.PollRequest{Stream: "shop", Topic: "orders", Consumer: consumers[c], Strategy: wire.FromOffset(0)})
			return err == nil && p.Count > 0
		}
		clients := map[string]*client.Client{"routed": routed, "forwarded": forwarded, "sessionless": sessionless}
		for _, c := range clients {
			fleet.Eventually(t, func() bool { return served(c, fleet.Patience) })
		}

		purger := f.Connect(leader)
		free := f.Fill(primary, fleet.MetadataDir)
		purged := make(chan error, 1)
		go func() { purged <- purger.PurgeTopic(ctx, "shop", "orders") }() // it waits for the primary
		fleet.Eventually(t, func() bool {
			_, topic := n.S[leader].Machine.Catalog().Topic(wire.Name("shop"), wire.Name("orders"))
			return topic.Purged != 0
		})
		for name, c := range clients {
			_, err = c.CreateStream(ctx, name) // after a change of its own, a client reads its topics again
			must(err)
		}
		const refusalWait = 200 * time.Millisecond
		_, err = sessionless.Send(ctx, "shop", "orders", wire.PartitionID(0), client.Message{Payload: make([]byte, maxFrame)})
		if !errors.Is(err, client.ErrMessageTooLarge) { // the attempt makes the client read the topic, without a request to the primary
			t.Fatalf("oversized send: %v", err)
		}
		cutter.cut.Store(true)
		must(cutter.session.Close())
		fleet.Eventually(t, func() bool {
			ctx, cancel := context.WithTimeout(ctx, refusalWait)
			defer cancel()
			_, err := sessionless.Ping(ctx)
			return err != nil
		})
		for name, c := range clients {
			if served(c, refusalWait) {
				t.Errorf("the %s client got a purged message", name)
			}
		}
		free()
		must(<-purged)
	})
}
