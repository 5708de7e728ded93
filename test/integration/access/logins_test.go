package access

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"net/netip"
	"sync"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// occupyLoginQueue takes all workers of a node's queue, as a flood of logins would, until release is called or the test ends.
func occupyLoginQueue(t *testing.T, node *fleet.Node) (release func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var jobs sync.WaitGroup
	for range node.Logins.Limits().Workers {
		running := make(chan struct{})
		jobs.Go(func() {
			_ = node.Logins.Run(context.Background(), netip.Addr{}, func() {
				close(running)
				<-ctx.Done()
			})
		})
		<-running
	}
	return func() {
		cancel()
		jobs.Wait()
	}
}

func TestRepeatedWrongPasswordNeedsNoHash(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		node := f.StartStandalone()
		fleet.Login(t, node).Must(&wire.CreateUser{Username: "app", Password: "new-secret", Status: wire.UserActive}, nil)
		expect := func(password string, want wire.ErrorCode) {
			t.Helper()
			for _, user := range []string{"app", "unknown"} {
				if _, got := fleet.SignIn(t, node, fleet.LoginBody(user, password)); got != want {
					t.Errorf("%s with %s: got %v, want %v", user, password, got, want)
				}
			}
		}
		expect("old-secret", wire.ErrInvalidCredentials)
		release := occupyLoginQueue(t, node)
		expect("old-secret", wire.ErrInvalidCredentials)
		expect("a guess", wire.ErrTransientNotAccepted)
		release()
		if _, code := fleet.SignIn(t, node, fleet.LoginBody("app", "new-secret")); code != 0 {
			t.Errorf("the right password: %v", code)
		}
	})
}

func TestEveryListenerSignsInTheLoginQueue(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, "ca")
	own := ca.Issue(pkix.Name{CommonName: "node"})
	files := config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}
	node := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c) // QUIC has a self-signed certificate
		c.TCP.TLS = files
		c.WebSocket.TLS = files
		c.HTTP.Enabled = true
		c.HTTP.Address = "127.0.0.1:0"
		c.HTTP.TLS = files
		c.SchemaRegistry.Address = "127.0.0.1:0"
		c.Kafka.Enabled = true
		c.Kafka.Address = "127.0.0.1:0"
		c.Kafka.TLS = files
	})
	at := node.Bound()
	handshakes := map[string]func() error{"QUIC": func() error {
		unverified := &tls.Config{InsecureSkipVerify: true}
		conn, err := quic.DialAddr(t.Context(), at.QUIC, unverified, &quic.Config{HandshakeIdleTimeout: fleet.Patience})
		if err != nil {
			return err
		}
		return conn.CloseWithError(0, "")
	}}
	for name, address := range map[string]string{
		"TCP": at.TCP, "WebSocket": at.WebSocket, "HTTP": at.HTTP, "Kafka": at.Kafka, "the schema registry": at.SchemaRegistry,
	} {
		handshakes[name] = func() error {
			conn, err := (&tls.Dialer{Config: ca.Client(nil)}).DialContext(t.Context(), "tcp", address)
			if err == nil {
				_ = conn.Close()
			}
			return err
		}
	}
	expect := func(succeeds bool) {
		var clients sync.WaitGroup
		for name, handshake := range handshakes {
			clients.Go(func() {
				if err := handshake(); (err == nil) != succeeds {
					t.Errorf("%s: got %v; want success: %v", name, err, succeeds)
				}
			})
		}
		clients.Wait()
	}
	release := occupyLoginQueue(t, node)
	expect(false)
	release()
	expect(true)
}
