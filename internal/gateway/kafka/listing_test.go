package kafka

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/memory"
)

// Clients that ask for all topics and do not read the response must not exhaust the node's memory, nor delay small responses.
func TestListingsAreBounded(t *testing.T) {
	closing, cancel := context.WithCancel(t.Context())
	cancel() // reserveListing fails where it would wait
	g := &Gateway{cfg: Config{Memory: memory.New(1<<30, 1, 0)}}
	account := &g.cfg.Memory[memory.Listings]
	var stalled []*conn
	for c := (&conn{g: g, closing: closing}); c.reserveListing(1 << 20); c = (&conn{g: g, closing: closing}) {
		stalled = append(stalled, c)
	}
	if account.Used() != account.Size || account.Full() != 1 {
		t.Errorf("%d of %d bytes are used", account.Used(), account.Size)
	}
	if c := (&conn{g: g, closing: closing}); !c.reserveListing(gateway.SmallBody) {
		t.Error("a small response has to wait")
	}
	for _, c := range stalled {
		c.release(exchange{})
	}
	if account.Used() != 0 {
		t.Errorf("%d bytes remain", account.Used())
	}
}
