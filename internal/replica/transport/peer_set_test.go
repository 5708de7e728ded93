package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// secondOf returns a transport for node 2 that neither listens nor dials, so that a test can run its handshakes.
func secondOf(t *testing.T, first *node) *Transport {
	t.Helper()
	second, err := New(Config{
		Hello: Hello{NodeID: 2, ClusterID: [16]byte{1}}, Peers: []Peer{{NodeID: 1}}, Handler: first, Secret: first.cfg.Secret,
	})
	if err != nil {
		t.Fatal(err)
	}
	return second
}

func TestSetPeers(t *testing.T) { onEitherClock(t, testSetPeers) }

func testSetPeers(t *testing.T, nw *network) {
	la, lb := nw.listen(t), nw.listen(t)
	addresses := []string{la.Addr().String(), lb.Addr().String()}
	var removed atomic.Bool
	a := nw.start(t, 1, addresses[:1], la, func(c *Config) {
		c.Removed = func(_, joined uint64) bool { return joined == 7 && removed.Load() }
	})
	b := nw.start(t, 2, addresses, lb, func(c *Config) { c.Hello.Joined = 7 })
	set := func(joined uint64) {
		t.Helper()
		if err := a.SetPeers([]Peer{{NodeID: 2, Joined: joined, Address: b.address}}); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the refusal of an unknown node", func() bool { return strings.Contains(b.log.String(), "node tables still differ") })
	set(7)
	waitUp(t, a, 2)
	waitUp(t, b, 1)

	removed.Store(true)
	set(9) // the ID has another occupant
	eventually(t, "the report of the removal", func() bool { return b.RemovalReported(1) })
	if _, known := a.Known(2); known || a.Up(2) || b.Up(1) {
		t.Error("the former occupant is still connected")
	}
	if err := a.SetPeers([]Peer{{NodeID: 1}}); err == nil {
		t.Error("a node became its own peer")
	}
}

func TestRemovalDuringHandshake(t *testing.T) { onEitherClock(t, testRemovalDuringHandshake) }

func testRemovalDuringHandshake(t *testing.T, nw *network) {
	la, lb := nw.listen(t), nw.listen(t)
	admitting, removed := make(chan struct{}, 1), make(chan struct{})
	a := nw.start(t, 1, nil, la, func(c *Config) {
		c.Peers = []Peer{{NodeID: 2, Address: lb.Addr().String()}}
		c.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("only node 2 dials") }
		c.Admit = func(Hello) error {
			admitting <- struct{}{}
			<-removed
			return nil
		}
	})
	b := nw.start(t, 2, []string{a.address}, lb, nil)
	receive(t, "handshake", admitting)
	err := a.SetPeers(nil)
	close(removed)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the next dial", func() bool { return strings.Contains(b.log.String(), "is not in this node's cluster.nodes") })
	if _, known := a.Known(2); known {
		t.Error("the removed node is known again")
	}
}

// A link that started before the table was replaced would accept the former occupant of its ID.
func TestLinksStartWithTheNewTable(t *testing.T) { inVirtualTime(t, testLinksStartWithTheNewTable) }

func testLinksStartWithTheNewTable(t *testing.T, nw *network) {
	var a *node
	a = nw.start(t, 1, nil, nw.listen(t), func(c *Config) {
		c.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("nobody listens") }
		c.Alive = func(uint64) bool { // called for a changed address, while links are being started
			if p := a.peer(3); p == nil || p.joined != 9 {
				t.Error("links are started before the new table is in use")
			}
			return true
		}
	})
	for _, peers := range [][]Peer{
		{{NodeID: 2, Address: "old"}, {NodeID: 3, Joined: 7}},
		{{NodeID: 2, Address: "new"}, {NodeID: 3, Joined: 9}},
	} {
		if err := a.SetPeers(peers); err != nil {
			t.Fatal(err)
		}
	}
}

func TestExchange(t *testing.T) { inVirtualTime(t, testExchange) }

func testExchange(t *testing.T, nw *network) {
	l := nw.listen(t)
	a := nw.start(t, 1, nil, l, func(c *Config) {
		c.Exchange = func(_ context.Context, request []byte) []byte { return append(request, '!') }
	})
	exchange := func(secret []byte, address string) ([]byte, error) {
		guest := NewGuest(Config{Secret: secret, Dial: nw.dial})
		defer guest.Close()
		return guest.Exchange(t.Context(), address, []byte("hello"))
	}
	if reply, err := exchange(a.cfg.Secret, a.address); err != nil || string(reply) != "hello!" {
		t.Errorf("got %q, %v", reply, err)
	}
	for _, secret := range []string{"", "another secret"} {
		_, err := exchange([]byte(secret), a.address)
		if r, ok := errors.AsType[*RefusedError](err); !ok || r.Reason != ReasonProof {
			t.Errorf("secret %q: %v", secret, err)
		}
	}

	clients := nw.listen(t)
	defer clients.Close()
	go func() {
		if conn, err := clients.Accept(); err == nil {
			defer conn.Close()
			header := make([]byte, wire.HeaderSize)
			_, _ = io.ReadFull(conn, header)
			_, _ = conn.Write(Redirect(header, 18090))
		}
	}()
	_, err := exchange(a.cfg.Secret, clients.Addr().String())
	if r, ok := errors.AsType[*RefusedError](err); !ok || r.Reason != ReasonClientPort || r.Text != "18090" {
		t.Errorf("a port for clients: %v", err)
	}
}
