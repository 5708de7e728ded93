package transport

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// reached reports whether a's link to node 2 leads to the process with the given run ID.
func reached(a *node, run uint64) bool { return a.Up(2) && a.peer(2).process.Load() == run }

// The predecessor keeps its connections open, as the kernel of a hung process does.
func TestNewAddressReplacesLinkToSilentPeer(t *testing.T) {
	inVirtualTime(t, testNewAddressReplacesLinkToSilentPeer)
}

func testNewAddressReplacesLinkToSilentPeer(t *testing.T, nw *network) {
	a, _ := nw.pair(t, nil, func(c *Config) { c.Hello.Run = 1 })
	waitUp(t, a, 2)
	successor := nw.start(t, 2, []string{""}, nw.listen(t), func(c *Config) { // it does not dial
		c.Hello.Run = 2
		c.Dial = func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	})
	if err := a.SetPeers([]Peer{{NodeID: 2, Address: successor.address}}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a link to the successor", func() bool { return reached(a, 2) })
}

// The address is a host name, which resolves to the successor's machine.
func TestSuccessorAtSameAddressReplacesLink(t *testing.T) {
	inVirtualTime(t, testSuccessorAtSameAddressReplacesLink)
}

func testSuccessorAtSameAddressReplacesLink(t *testing.T, nw *network) {
	var resolved atomic.Pointer[string]
	a, b := nw.pair(t, func(c *Config) {
		resolved.Store(new(c.Peers[0].Address))
		c.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			return nw.dial(ctx, *resolved.Load())
		}
	}, func(c *Config) { c.Hello.Run = 1 })
	waitUp(t, a, 2)
	if err := b.SetPeers([]Peer{{NodeID: 1}}); err != nil { // without an address it stops dialing
		t.Fatal(err)
	}
	l := nw.listen(t)
	resolved.Store(new(l.Addr().String()))
	nw.start(t, 2, []string{a.address}, l, func(c *Config) { c.Hello.Run = 2 })
	eventually(t, "a link to the successor", func() bool { return reached(a, 2) })
}

// A node that joins may dial a peer just before that one learns of it.
func TestJoiningNodeRedialsSoonAfterARefusal(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, nw *network) {
		a, b := nw.pair(t, func(c *Config) { c.Peers = nil }, func(c *Config) { c.Hello.Joined, c.RedialMax = 7, time.Hour })
		eventually(t, "the refusal", func() bool { return strings.Contains(b.log.String(), "node tables still differ") })
		if err := a.SetPeers([]Peer{{NodeID: 2, Joined: 7, Address: b.address}}); err != nil {
			t.Fatal(err)
		}
		waitUp(t, b, 1)
	})
}
