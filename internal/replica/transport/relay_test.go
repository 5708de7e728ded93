package transport

import (
	"context"
	"net"
	"syscall"
	"testing"
)

// cutTriangle starts three nodes, of which the first cannot reach the second.
func (nw *network) cutTriangle(t *testing.T) (a, b, c *node) {
	t.Helper()
	la, lb, lc := nw.listen(t), nw.listen(t), nw.listen(t)
	addresses := []string{la.Addr().String(), lb.Addr().String(), lc.Addr().String()}
	a = nw.start(t, 1, addresses, la, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address == addresses[1] {
				return nil, syscall.EHOSTUNREACH
			}
			return nw.dial(ctx, address)
		}
	})
	return a, nw.start(t, 2, addresses, lb, nil), nw.start(t, 3, addresses, lc, nil)
}

func TestRelayCarriesLinkUntilItStops(t *testing.T) {
	inVirtualTime(t, testRelayCarriesLinkUntilItStops)
}

func testRelayCarriesLinkUntilItStops(t *testing.T, nw *network) {
	a, b, c := nw.cutTriangle(t)
	waitUp(t, a, 2)
	if !a.Transport.Control(2, 7, 0, []byte("relayed")) || a.Unreachable(2) {
		t.Fatal("the relayed link is not usable")
	}
	if got := receive(t, "control frame", b.controls); got != "1 7 0 relayed" {
		t.Errorf("got %q", got)
	}
	c.Close()
	eventually(t, "the end of the relayed link", func() bool { return a.Unreachable(2) && !a.Up(3) })
	if a.Unreachable(3) {
		t.Error("a node that refuses connections counts as unreachable")
	}
}

func TestRelayIsRefusedForStrangers(t *testing.T) {
	inVirtualTime(t, testRelayIsRefusedForStrangers)
}

func testRelayIsRefusedForStrangers(t *testing.T, nw *network) {
	a, _, c := nw.cutTriangle(t)
	waitUp(t, a, 3)
	waitUp(t, c, 2)
	if _, err := a.peer(3).requestRelay(t.Context(), 9, Link); err == nil {
		t.Error("a connection was relayed to a node that is not a peer")
	}
}
