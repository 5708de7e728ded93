package tcp

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// Closing TLS writes an alert, which waits five seconds for a peer that does not read. The janitor aborts connections with the
// gateway's mutex held, so no listener would accept during that time.
func TestAbortDoesNotWaitForThePeer(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	virtualtime.Test(t, func(t *testing.T) {
		here, there := net.Pipe() // has no buffer, like a socket whose buffer is full
		defer func() { _ = there.Close() }()
		server := tls.Server(here, &tls.Config{
			Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, SessionTicketsDisabled: true,
		})
		go func() { _ = tls.Client(there, &tls.Config{InsecureSkipVerify: true}).Handshake() }()
		if err := server.Handshake(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		(&conn{nc: server, gone: make(chan struct{})}).abort()
		if waited := time.Since(began); waited != 0 { // virtual time
			t.Errorf("abort waited %v", waited)
		}
	})
}
