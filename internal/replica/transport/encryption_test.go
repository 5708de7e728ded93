package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testca"
)

// anyCertificate returns the TLS of a node without a certificate authority.
func anyCertificate(t *testing.T) (server, client *tls.Config) {
	own := testca.New(t, "ca").Issue(pkix.Name{CommonName: "node"})
	return &tls.Config{Certificates: []tls.Certificate{own.Certificate}}, &tls.Config{InsecureSkipVerify: true}
}

func thisRelease(t *testing.T, c *Config) {
	c.Hello.Newest = encrypting
	c.ServerTLS, c.ClientTLS = anyCertificate(t)
	c.OptionalTLS = true
}

func previousRelease(*testing.T, *Config) {}

func previousReleaseWithTLS(t *testing.T, c *Config) { c.ServerTLS, c.ClientTLS = anyCertificate(t) }

func thisReleaseRequiringTLS(t *testing.T, c *Config) {
	thisRelease(t, c)
	c.OptionalTLS = false
}

// recorded copies what is written to a connection.
type recorded struct {
	net.Conn
	to io.Writer
}

func (r recorded) Write(b []byte) (int, error) {
	_, _ = r.to.Write(b)
	return r.Conn.Write(b)
}

// across makes a node list its peer on a host, and records what it sends there. via replaces the address that it really dials.
func (nw *network) across(c *Config, host, via string, sent io.Writer) {
	if via == "" {
		via = c.Peers[0].Address
	}
	c.Peers[0].Address = host + ":1"
	c.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := nw.dial(ctx, via)
		if err != nil {
			return nil, err
		}
		return recorded{conn, sent}, nil
	}
}

func TestLinksEncryptThemselves(t *testing.T) {
	for _, tt := range []struct {
		name, host string
		other      func(*testing.T, *Config)
		plain      bool
	}{
		{"an address", "10.0.0.1", thisRelease, false},
		{"a name", "node.example", thisRelease, false},
		{"a node that requires TLS", "10.0.0.1", thisReleaseRequiringTLS, false},
		{"the previous release with TLS", "10.0.0.1", previousReleaseWithTLS, false},
		{"the previous release without TLS", "10.0.0.1", previousRelease, true},
		{"loopback", "127.0.0.1", thisRelease, true},
	} {
		runInVirtualTime(t, tt.name, func(t *testing.T, nw *network) {
			var sent [2]logs
			a, b := nw.pair(t, func(c *Config) {
				thisRelease(t, c)
				nw.across(c, tt.host, "", &sent[0])
			}, func(c *Config) {
				tt.other(t, c)
				nw.across(c, tt.host, "", &sent[1])
			})
			for i, pair := range [][2]*node{{a, b}, {b, a}} {
				from, to := pair[0], pair[1]
				waitUp(t, from, to.hello.NodeID)
				from.Transport.Control(to.hello.NodeID, 1, 0, []byte("a salary"))
				if got := receive(t, "the frame", to.controls); !strings.Contains(got, "a salary") {
					t.Fatalf("received %q", got)
				}
				if plain := strings.Contains(sent[i].String(), "a salary"); plain != tt.plain {
					t.Errorf("node %d sends plain text: %v", i+1, plain)
				}
			}
		})
	}
}

// proxyTo serves connections with forward until the test ends, and returns its address.
func (nw *network) proxyTo(t *testing.T, target string, forward func(in, out net.Conn)) string {
	l := nw.listen(t)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	context.AfterFunc(t.Context(), func() { _ = l.Close() })
	running.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			running.Go(func() {
				defer in.Close()
				out, err := nw.dial(t.Context(), target)
				if err != nil {
					return
				}
				defer out.Close()
				forward(in, out)
			})
		}
	})
	return l.Addr().String()
}

// splice copies both ways until the dialer has closed its connection.
func splice(from io.Reader, back io.Writer, out net.Conn) {
	var answers sync.WaitGroup
	answers.Go(func() { _, _ = io.Copy(back, out) })
	_, _ = io.Copy(out, from)
	_ = out.Close()
	answers.Wait()
}

func TestProxyThatCouldReadGetsNoLink(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		forward    func(server, client *tls.Config, in, out net.Conn)
	}{
		{"it terminates TLS", "must pass TLS through", func(server, client *tls.Config, in, out net.Conn) {
			secure := tls.Server(in, server)
			upstream := tls.Client(out, client)
			// Otherwise one direction would wait for the other's handshake on a mutex, which stops virtual time.
			if secure.Handshake() == nil && upstream.Handshake() == nil {
				splice(secure, secure, upstream)
			}
		}},
		{"it blocks TLS", "a firewall that blocks it", func(_, _ *tls.Config, in, out net.Conn) {
			r := bufio.NewReader(in)
			if first, err := r.Peek(1); err == nil && first[0] != tlsRecordStart[0] {
				splice(r, in, out)
			}
		}},
	} {
		runInVirtualTime(t, tt.name, func(t *testing.T, nw *network) {
			server, client := anyCertificate(t)
			a, _ := nw.pair(t, func(c *Config) {
				thisRelease(t, c)
				proxy := nw.proxyTo(t, c.Peers[0].Address, func(in, out net.Conn) { tt.forward(server, client, in, out) })
				nw.across(c, "10.0.0.2", proxy, io.Discard)
			}, func(c *Config) { thisRelease(t, c) })
			eventually(t, "a link or its rejection", func() bool { return a.Up(2) || a.Rejection(2) != nil })
			if err := a.Rejection(2); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("the rejection is %v, want %q", err, tt.want)
			}
		})
	}
}
