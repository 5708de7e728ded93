package loginqueue

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestRefusedHandshakeSendsNoAlert(t *testing.T) {
	for name, atSignature := range map[string]bool{"at the hello": false, "at the signature": true} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				q := New(Limits{Workers: 1})
				var running sync.WaitGroup
				defer running.Wait()
				unblock := make(chan struct{})
				defer close(unblock)
				occupyWorker := func() {
					running.Go(func() { _ = q.Run(t.Context(), netip.Addr{}, func() { <-unblock }) })
					synctest.Wait()
				}
				ca := testca.New(t, "ca")
				certificate := ca.Issue(pkix.Name{CommonName: "node"})
				config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
					occupyWorker()
					return &certificate.Certificate, nil
				}}
				if !atSignature {
					occupyWorker()
				}
				near, far := net.Pipe()
				running.Go(func() {
					defer far.Close()
					err := tls.Server(far, q.LimitHandshakes(config)).Handshake()
					if err == nil {
						t.Error("the server has completed the handshake")
					}
				})
				err := tls.Client(near, &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"}).Handshake()
				if !errors.Is(err, io.EOF) {
					t.Errorf("the client got %v, and not the end of the connection", err)
				}
			})
		})
	}
}
