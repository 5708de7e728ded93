package transport

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testca"
)

func TestPeerWithAnotherSecretIsUnreachableUntilItStops(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, nw *network) {
		a, b := nw.pair(t, nil, func(c *Config) { c.Secret = []byte("another secret, also of thirty-two bytes") })
		eventually(t, "the rejection", func() bool { return a.Unreachable(2) && b.Unreachable(1) })
		b.Close()
		eventually(t, "a stopped peer", func() bool { return a.Stopped(2) && !a.Unreachable(2) })
	})
}

func TestRejectedCertificateMakesAPeerUnreachable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, nw *network) {
		var accepts atomic.Bool
		ca := testca.New(t, "ca")
		own := ca.Issue(pkix.Name{CommonName: "node"})
		trusting := func(ca *testca.Certificate) func(*Config) {
			return func(c *Config) {
				c.ClientTLS = ca.Client(own)
				c.ServerTLS = &tls.Config{Certificates: []tls.Certificate{own.Certificate}, ClientAuth: tls.RequireAnyClientCert}
				c.ServerTLS.VerifyConnection = func(tls.ConnectionState) error {
					if accepts.Load() {
						return nil
					}
					return errors.New("expired")
				}
			}
		}
		a, b := nw.pair(t, trusting(ca), trusting(testca.New(t, "other")))
		eventually(t, "a rejection by the acceptor", func() bool { return a.Unreachable(2) })
		eventually(t, "a rejection by the dialer", func() bool { return b.Unreachable(1) })
		accepts.Store(true)
		eventually(t, "the link", func() bool { return a.Up(2) && !a.Unreachable(2) })
	})
}

func TestPeersWithAndWithoutTLSAreUnreachable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, nw *network) {
		ca := testca.New(t, "ca")
		own := ca.Issue(pkix.Name{CommonName: "node"})
		plain, secure := nw.pair(t, nil, func(c *Config) {
			c.ClientTLS, c.ServerTLS = ca.Client(own), &tls.Config{Certificates: []tls.Certificate{own.Certificate}}
		})
		eventually(t, "the rejection of plain text", func() bool { return plain.Unreachable(2) })
		eventually(t, "the rejection of TLS", func() bool { return secure.Unreachable(1) })
	})
}
