package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// startRelaying starts nodes that relay. Each dial from the first to the second passes gate. change is applied to all.
func (nw *network) startRelaying(t *testing.T, count int, gate func(context.Context) error, change func(*Config)) (nodes []*node) {
	t.Helper()
	listeners, addresses := make([]net.Listener, count), make([]string, count)
	for i := range count {
		listeners[i] = nw.listen(t)
		addresses[i] = listeners[i].Addr().String()
	}
	for i := range count {
		nodes = append(nodes, nw.start(t, uint64(i+1), addresses, listeners[i], func(c *Config) {
			c.RelayCheck = 20 * time.Millisecond
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if i == 0 && address == addresses[1] {
					if err := gate(ctx); err != nil {
						return nil, err
					}
				}
				return nw.dial(ctx, address)
			}
			change(c)
		}))
	}
	return nodes
}

func noRoute(context.Context) error { return syscall.EHOSTUNREACH }

// A dial is slow, for example, if the first address of a host name does not answer.
func TestSlowDirectPathReplacesRelay(t *testing.T) { inVirtualTime(t, testSlowDirectPathReplacesRelay) }

func testSlowDirectPathReplacesRelay(t *testing.T, nw *network) {
	a := nw.startRelaying(t, 3, func(ctx context.Context) error {
		clock.Sleep(ctx, 2*answerWait)
		return ctx.Err()
	}, func(*Config) {})[0]
	eventually(t, "a direct link", a.peer(2).direct)

	// Nothing would bring this connection back from a relay.
	conn, err := a.peer(2).connect(t.Context(), Proxy)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, relayed := conn.(*relayedConn); relayed {
		t.Error("the connection for large calls is relayed although the link is direct")
	}
}

// The kernel of a hung relay still acknowledges, so the link does not break by itself.
func TestHungRelayIsReplaced(t *testing.T) { onEitherClock(t, testHungRelayIsReplaced) }

func testHungRelayIsReplaced(t *testing.T, nw *network) {
	var hung atomic.Uint64
	hung.Store(4)
	a := nw.startRelaying(t, 4, noRoute, func(c *Config) { c.Alive = func(node uint64) bool { return node != hung.Load() } })[0]
	waitUp(t, a, 2)
	hung.Store(3)
	eventually(t, "another relay", func() bool { return strings.Contains(a.log.String(), "relay=node-4") })
}

func TestRelayWithTLS(t *testing.T) { inVirtualTime(t, testRelayWithTLS) }

func testRelayWithTLS(t *testing.T, nw *network) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{"peer"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	var repaired atomic.Bool
	nodes := nw.startRelaying(t, 3, func(ctx context.Context) error {
		if repaired.Load() {
			return nil
		}
		return noRoute(ctx)
	}, func(c *Config) {
		c.ServerTLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
		c.ClientTLS = &tls.Config{RootCAs: roots, ServerName: "peer"}
	})
	a, b := nodes[0], nodes[1]
	waitUp(t, a, 2)
	a.Transport.Control(2, 7, 0, []byte("relayed"))
	if got := receive(t, "control frame", b.controls); got != "1 7 0 relayed" {
		t.Errorf("got %q", got)
	}
	repaired.Store(true)
	eventually(t, "a direct link", a.peer(2).direct)
}
