package access

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/task"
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

func TestEveryListenersHandshakesWaitInTheLoginQueue(t *testing.T) {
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
		resuming := ca.Client(nil) // it needs no signature; with TLS 1.2 the ticket is part of the handshake
		resuming.MaxVersion = tls.VersionTLS12
		resuming.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		for kind, secure := range map[string]*tls.Config{"": ca.Client(nil), ", resumed": resuming} {
			handshakes[name+kind] = func() error {
				conn, err := (&tls.Dialer{Config: secure}).DialContext(t.Context(), "tcp", address)
				if err == nil {
					_ = conn.Close()
				}
				return err
			}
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
	expect(true)
	release := occupyLoginQueue(t, node)
	expect(false)
	release()
	expect(true)
}

func TestProbesPassTheLoginQueue(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		ca := testca.New(t, "ca")
		own := ca.Issue(pkix.Name{CommonName: "node"})
		node := f.StartStandalone(func(c *server.Config) {
			c.HTTP.Enabled = true
			c.HTTP.TLS = config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}
		})
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return f.Dialer()(ctx, fleet.HostOf(1)+":3000")
		}
		transport := &http.Transport{DialContext: dial, TLSClientConfig: ca.Client(nil), DisableKeepAlives: true}
		answers := func(path string) bool {
			reply, err := (&http.Client{Transport: transport, Timeout: time.Second}).Get("https://localhost" + path)
			return err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK
		}
		flood := func() (stop func()) {
			g := task.NewGroup()
			for i := range 200 * node.Logins.Limits().Workers {
				from := netip.AddrFrom4([4]byte{10, 9, byte(i >> 8), byte(i)})
				g.Run(func(ctx context.Context) {
					for ctx.Err() == nil {
						_ = node.Logins.Run(ctx, from, func() { time.Sleep(20 * time.Millisecond) })
					}
				})
			}
			synctest.Wait()
			return g.Close
		}
		for _, path := range []string{"/ping", "/healthz"} {
			if !answers(path) {
				t.Fatalf("%s fails on an idle node", path)
			}
			stop := flood()
			for range 3 {
				got := answers(path)
				if got != (path == "/healthz") {
					t.Errorf("during a backlog of 4 s, %s is answered in time: %t", path, got)
				}
			}
			stop()
		}
	})
}

func TestKafkaLoginDuringABacklog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		greeting *kmsg.ApiVersionsRequest
		waits    bool
	}{
		"KafkaJS's first connection": {&kmsg.ApiVersionsRequest{Version: 2}, true},
		"KafkaJS's later ones":       {nil, true},
		"aiokafka":                   {&kmsg.ApiVersionsRequest{}, false},
		"a named client":             {&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo", ClientSoftwareVersion: "1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				node := f.StartStandalone(fleet.WithKafka)
				fleet.Login(t, node).Must(&wire.CreateUser{Username: "app", Password: "secret", Status: wire.UserActive}, nil)
				conn := fleet.NewRawKafka(f, 1).Connect(fleet.KafkaAddressOf(1))
				if c.greeting != nil {
					conn.Call(c.greeting)
				}
				conn.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
				release := occupyLoginQueue(t, node)
				defer release()
				time.AfterFunc(20*time.Second, release)
				login := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00app\x00secret")}
				conn.Send(login)
				reply, err := conn.Receive(login)
				if (err == nil) != c.waits || err == nil && reply.(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
					t.Errorf("got %+v, %v", reply, err)
				}
			})
		})
	}
}

// deafConn is a client that sends its ClientHello, and then does not continue.
type deafConn struct{ net.Conn }

func (deafConn) Read([]byte) (int, error) { return 0, net.ErrClosed }

func TestHandshakesGetHalfOfACPUQuota(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		ca := testca.New(t, "ca")
		own := ca.Issue(pkix.Name{CommonName: "node"})
		app := ca.Issue(pkix.Name{CommonName: "app"})
		f.Option = func(int) fleet.Option { return func(o *fleet.Setup) { o.Cores = 0.02 } } // ten handshakes a second
		f.StartStandalone(fleet.WithKafka, func(c *server.Config) {
			c.Kafka.TLS = config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}
			c.Kafka.ClientAuth = "required"
			c.Kafka.ClientCAFile = ca.CertFile
		})
		dial := func() net.Conn {
			conn, err := f.Dialer()(t.Context(), fleet.HostOf(1)+":9092")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			return conn
		}
		connectAtOnce := func(count int) time.Duration {
			began := time.Now()
			var clients sync.WaitGroup
			for range count {
				conn := tls.Client(dial(), ca.Client(app))
				clients.Go(func() {
					if err := conn.Handshake(); err != nil {
						t.Error(err)
					}
				})
			}
			clients.Wait()
			return time.Since(began)
		}
		for range 4 {
			_ = tls.Client(deafConn{dial()}, ca.Client(app)).Handshake() // it fails, and leaves the connection open
		}
		if took := connectAtOnce(4); took > 100*time.Millisecond {
			t.Errorf("a few handshakes beside stalled ones took %v", took)
		}
		if took := connectAtOnce(40); took < 3*time.Second || took > 4500*time.Millisecond {
			t.Errorf("40 handshakes took %v, want about 4 s", took)
		}
	})
}
