package loginqueue

import (
	"crypto"
	"crypto/tls"
	"io"
	"net/netip"
	"time"
)

// handshakeCost estimates the CPU time of a handshake without its signature: the key exchange, the records and their system calls. It
// cannot be measured in a job, because crypto/tls interleaves that work with waits for the client, which must not hold a worker.
const handshakeCost = time.Millisecond

// LimitHandshakes returns a listener's configuration whose handshakes are two jobs. The first waits for the client's turn after the
// ClientHello, before any cryptography, and is charged handshakeCost. The second is the signature, which a resumed session does not need.
//
// The configuration has GetCertificate or one certificate, or GetConfigForClient returns one that does. A nil configuration stays nil.
func (q *Queue) LimitHandshakes(base *tls.Config) *tls.Config {
	return q.LimitHandshakesFavoring(base, nil)
}

// LimitHandshakesFavoring is LimitHandshakes for a listener that serves health probes.
func (q *Queue) LimitHandshakesFavoring(base *tls.Config, probers *Probers) *tls.Config {
	if base == nil {
		return nil
	}
	limited := q.limitSignatures(base)
	limited.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		client, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String()) // clients without an IP address share a turn
		first := ticket{from: NetworkOf(client.Addr()), continues: probers.takePass(client.Addr()), extra: handshakeCost}
		err := q.runInHandshake(hello, first, func() {})
		if err != nil || base.GetConfigForClient == nil {
			return nil, err
		}
		own, err := base.GetConfigForClient(hello)
		if err != nil || own == nil {
			return nil, err
		}
		return q.limitSignatures(own), nil
	}
	return limited
}

// runInHandshake closes the connection if the job is refused, so that crypto/tls cannot send an alert. Java's Kafka client takes any alert
// for a failed authentication and gives up, but it reconnects after a closed connection.
func (q *Queue) runInHandshake(hello *tls.ClientHelloInfo, t ticket, work func()) error {
	err := q.run(hello.Context(), t, work)
	if err != nil {
		_ = hello.Conn.Close() // the handshake fails either way
	}
	return err
}

func (q *Queue) limitSignatures(base *tls.Config) *tls.Config {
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
		own := *shared
		own.PrivateKey = queuedSigner{shared.PrivateKey.(crypto.Signer), q, hello}
		return &own, nil
	}
	return limited
}

// queuedSigner is the private key of one handshake.
type queuedSigner struct {
	crypto.Signer

	queue *Queue
	hello *tls.ClientHelloInfo
}

func (s queuedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	refused := s.queue.runInHandshake(s.hello, ticket{continues: true}, func() { signature, err = s.Signer.Sign(random, digest, opts) })
	if refused != nil {
		return nil, refused
	}
	return signature, err
}
