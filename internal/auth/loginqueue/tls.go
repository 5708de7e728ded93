package loginqueue

import (
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"net/netip"
)

// LimitHandshakes returns a listener's configuration whose signatures run in the queue. A resumed session needs no signature. The
// configuration has GetCertificate or one certificate, or it is nil, and then stays so.
func (q *Queue) LimitHandshakes(base *tls.Config) *tls.Config {
	if base == nil {
		return nil
	}
	current := base.GetCertificate
	if current == nil {
		current = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &base.Certificates[0], nil }
	}
	limited := base.Clone()
	limited.Certificates = nil
	limited.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		shared, err := current(hello)
		if err != nil {
			return nil, err
		}
		client, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String()) // clients without an IP address share a turn
		own := *shared
		own.PrivateKey = queuedSigner{shared.PrivateKey.(crypto.Signer), q, hello.Context(), client.Addr()}
		return &own, nil
	}
	return limited
}

// queuedSigner is the private key of one handshake.
type queuedSigner struct {
	crypto.Signer

	queue  *Queue
	ctx    context.Context
	client netip.Addr
}

func (s queuedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	refused := s.queue.Run(s.ctx, s.client, func() { signature, err = s.Signer.Sign(random, digest, opts) })
	if refused != nil {
		return nil, refused
	}
	return signature, err
}
