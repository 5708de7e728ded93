package client

import (
	"context"
	"net"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// One partition has left a slow node, and two have yet to.
func TestRecoveryVisitsOtherNodesBeforeItsOrigin(t *testing.T) {
	const seed = "seed:1"
	dialed := make(chan string, 1)
	dial := simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
		if to != seed {
			select {
			case dialed <- to:
			default:
			}
		}
		<-ctx.Done()
		return nil, ctx.Err()
	})
	c, err := New(Options{Addresses: []string{seed}, Username: "user", Password: "password", Dialer: dial})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	origin := c.router.topology.note(&wire.Node{Name: "origin", IP: "127.0.0.1", TCP: 1})
	other := c.router.topology.note(&wire.Node{Name: "other", IP: "127.0.0.2", TCP: 1})
	rec := &recovery{
		r: c.router, ident: origin.slots[classWrite].identity(), changed: make(chan struct{}),
		wants: map[*lane]*node{new(lane): origin, new(lane): origin, new(lane): other},
	}
	c.run(rec.run)
	if first := <-dialed; first != *other.address.Load() {
		t.Errorf("it began with %s", first)
	}
}
