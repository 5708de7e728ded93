package protocol

import (
	"bytes"
	"context"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// certificateIn writes a certificate for the loopback into a directory.
func certificateIn(t testing.TB, dir string) config.TLS {
	t.Helper()
	issued := testca.New(t, "ca").Issue(pkix.Name{CommonName: "localhost"})
	c := config.TLS{Enabled: true, CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem")}
	if err := errors.Join(os.Rename(issued.CertFile, c.CertFile), os.Rename(issued.KeyFile, c.KeyFile)); err != nil {
		t.Fatal(err)
	}
	return c
}

// The client does the same over every transport.
func TestTransports(t *testing.T) {
	t.Parallel()
	files := certificateIn(t, t.TempDir())
	plain := fleet.Start(t, fleet.AllTransports).Bound()
	secure := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.TCP.TLS, c.WebSocket.TLS, c.QUIC.CertFile, c.QUIC.KeyFile = files, files, files.CertFile, files.KeyFile
	}).Bound()
	for scheme, address := range map[string]string{
		"iggy": plain.TCP, "iggy+ws": plain.WebSocket, "iggy+quic": plain.QUIC,
		"iggy+tls": secure.TCP, "iggy+wss": secure.WebSocket, "iggy+quic, verified": secure.QUIC,
	} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			scheme, _, _ := strings.Cut(scheme, ",")
			url := scheme + "://iggy:iggy@" + address
			if address == secure.TCP || address == secure.WebSocket || address == secure.QUIC {
				url += "?tls_ca_file=" + files.CertFile
			}
			ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
			defer cancel()
			c, err := client.Connect(ctx, url)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			if _, err := c.EnsureTopic(ctx, strings.ReplaceAll(t.Name(), "/", "."), "t", client.TopicConfig{Partitions: 1}); err != nil {
				t.Fatal(err)
			}
			stream := strings.ReplaceAll(t.Name(), "/", ".")
			p := c.Producer(stream, "t")
			sizes := []int{1, 100, 3 << 20, 70_000, 12 << 20, 5}
			if testing.Short() {
				sizes = []int{1, 100, 300_000, 5}
			}
			for i, n := range sizes {
				if _, err := p.Send(ctx, client.Message{Payload: bytes.Repeat([]byte{byte(i)}, n)}); err != nil {
					t.Fatal(err)
				}
			}
			i := 0
			for m, err := range c.Consumer(stream, "t", "reader").Messages(ctx) {
				if err != nil {
					t.Fatal(err)
				}
				if len(m.Payload) != sizes[i] || m.Payload[0] != byte(i) {
					t.Fatalf("message %d: %d bytes", i, len(m.Payload))
				}
				if i++; i == len(sizes) {
					break
				}
			}
		})
	}
}

// The roster names the ports of all transports, so that clients stay with theirs.
func TestRosterOfTransports(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, fleet.AllTransports)
	var roster wire.Roster
	fleet.Login(t, s).Must(&wire.GetClusterMetadata{}, &roster)
	n, b := roster.Nodes[0], s.Bound()
	got := fmt.Sprintf("%s %d %d %d %d", n.IP, n.TCP, n.QUIC, n.WebSocket, n.HTTP)
	port := func(a string) string { return a[strings.LastIndex(a, ":")+1:] }
	if want := fmt.Sprintf("127.0.0.1 %s %s %s 0", port(b.TCP), port(b.QUIC), port(b.WebSocket)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A new certificate counts from the next handshake on; one that cannot be used does not.
func TestCertificateIsReadAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := certificateIn(t, dir)
	s := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.TCP.TLS = files
		c.QUIC.CertFile, c.QUIC.KeyFile = files.CertFile, files.KeyFile
	})
	ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
	defer cancel()
	accepted := func(how string) error {
		c, err := client.Connect(ctx, how, client.WithReconnect(client.Reconnect{Disabled: true}))
		if err == nil {
			_ = c.Close()
		}
		return err
	}
	urls := []string{"iggy+tls://iggy:iggy@" + s.Bound().TCP + "?tls_ca_file=", "iggy+quic://iggy:iggy@" + s.Bound().QUIC + "?tls_ca_file="}
	old := filepath.Join(dir, "old.pem")
	text, err := os.ReadFile(files.CertFile)
	if err == nil {
		err = os.WriteFile(old, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	certificateIn(t, dir)
	for _, url := range urls {
		if err := accepted(url + files.CertFile); err != nil {
			t.Errorf("the new certificate is not shown: %v", err)
		}
		if accepted(url+old) == nil {
			t.Error("the old certificate is still shown")
		}
	}
	now := filepath.Join(dir, "now.pem")
	if err := errors.Join(os.Rename(files.CertFile, now), os.WriteFile(files.CertFile, []byte("half"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, url := range urls {
		if err := accepted(url + now); err != nil {
			t.Errorf("a broken file replaced the certificate: %v", err)
		}
	}
}

// Who does not speak a port's language, or begins and does not go on, is closed and disturbs nobody.
func TestStrangersAtTheDoor(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.TCP.TLS, c.WebSocket.TLS = config.TLS{Enabled: true, SelfSigned: true}, config.TLS{Enabled: true, SelfSigned: true}
		c.Bus.HandshakeGrace = 300 * time.Millisecond
	})
	hello := []byte{22, 3, 1, 1, 0, 1, 0, 0, 252} // a hello of TLS that ends before it has said anything
	request := wire.AppendCommand(nil, wire.RequestHeader{Client: wire.U128{Lo: 1}}, &wire.Ping{})
	for _, address := range []string{s.Bound().TCP, s.Bound().WebSocket} {
		for what, b := range map[string][]byte{"silence": nil, "a frame": request, "HTTP": []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
			"half a hello": hello} {
			nc, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = nc.Write(b)
			_ = nc.SetReadDeadline(time.Now().Add(fleet.Patience))
			if _, err := io.Copy(io.Discard, nc); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s at %s: the connection stays open", what, address)
			}
			_ = nc.Close()
		}
	}
	socket, err := net.Dial("udp", s.Bound().QUIC)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	for range 100 {
		_, _ = socket.Write(append([]byte{0xc3, 0, 0, 0, 1, 8}, make([]byte, 1194)...))
	}
	c, err := client.Connect(t.Context(), "iggy+quic://iggy:iggy@"+s.Bound().QUIC)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
}

// Frames above the limit end the connection of every transport.
func TestOversizedFrames(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.Bus.MaxMessage = 1 << 20
		c.WebSocket.MaxMessage = 1 << 20
	})
	for _, url := range []string{"iggy+ws://iggy:iggy@" + s.Bound().WebSocket, "iggy+quic://iggy:iggy@" + s.Bound().QUIC} {
		o, err := client.ParseConnectionString(url)
		if err != nil {
			t.Fatal(err)
		}
		o.Reconnect.Disabled, o.RequestTimeout = true, fleet.Patience
		c, err := client.New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.EnsureTopic(t.Context(), "big", "t", client.TopicConfig{Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := c.Producer("big", "t").Send(t.Context(), client.Message{Payload: make([]byte, 2<<20)}); err == nil {
			t.Errorf("%.9s: a frame above the limit was accepted", url)
		} else if took := time.Since(began); took > fleet.Patience/2 {
			speed.Missed(t, "%.9s: a frame above the limit: %v after %v", url, err, took)
		}
		_ = c.Close()
	}
}

// A thousand connections that say nothing cost little memory, and no more than connections_max are taken, whatever their transport.
func TestIdleConnections(t *testing.T) {
	if testing.Short() {
		t.Skip("a thousand handshakes")
	}
	const most = 1000
	s := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.TCP.TLS = config.TLS{Enabled: true, SelfSigned: true}
		c.Bus.MaxConnections, c.Bus.HandshakeGrace = most+1, time.Hour
	})
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // what earlier tests have left in pools survives one collection
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapInuse + m.StackInuse)
	}
	before := heap()
	dialTLS := &client.TCPDialer{TLS: &client.TLSOptions{InsecureSkipVerify: true}}
	for i := range most {
		var nc net.Conn
		var err error
		if i%2 == 0 {
			nc, err = dialTLS.Dial(t.Context(), s.Bound().TCP)
		} else if nc, err = net.Dial("tcp", s.Bound().WebSocket); err == nil {
			_, err = io.WriteString(nc, "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: "+
				"13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
	}
	fleet.Eventually(t, func() bool { return s.Gateway.Stats().Active.Load() == most })
	if each := (heap() - before) / most; each > 100<<10 { // both ends of half of them are in this process
		t.Errorf("%d bytes for each", each)
	}
	url := "iggy+quic://iggy:iggy@" + s.Bound().QUIC
	c, err := client.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := client.Connect(t.Context(), url, client.WithReconnect(client.Reconnect{Disabled: true})); err == nil {
		t.Error("one more than connections_max was taken")
	}
	if _, err := dialTLS.Dial(t.Context(), s.Bound().TCP); err == nil {
		t.Error("one more than connections_max was taken")
	}
}

// dialled records where a client connects to.
type dialled struct {
	mu sync.Mutex
	to map[string]bool
}

func (d *dialled) OnLinkDial(address, _ string, _ time.Duration, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.to[address] = true
	}
}

// Clients of any transport find each partition's primary, over the same transport.
func TestRoutingOverTransports(t *testing.T) {
	const count = 3
	var webSockets []net.Listener
	var quics []net.PacketConn
	for range count {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		socket, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		webSockets, quics = append(webSockets, ln), append(quics, socket)
	}
	f := fleet.New(t)
	f.Option = func(i int) fleet.Option {
		return func(o *fleet.Setup) { o.WebSocket, o.QUIC = webSockets[i], quics[i] }
	}
	n := fleet.StartNodes(f, func(c *server.Config) {
		fleet.AllTransports(c)
		for i := range count {
			c.Cluster.Nodes[i].Advertised = "127.0.0.1"
			c.Cluster.Nodes[i].Ports.WebSocket = uint16(webSockets[i].Addr().(*net.TCPAddr).Port)
			c.Cluster.Nodes[i].Ports.QUIC = uint16(quics[i].LocalAddr().(*net.UDPAddr).Port)
		}
	})
	r := n.Login(0)
	stream, topic := r.NewTopic(count)
	for i := range count {
		n.Move(stream, topic, uint32(i), i)
	}
	for scheme, address := range map[string]func(server.Bound) string{
		"iggy+ws": func(b server.Bound) string { return b.WebSocket }, "iggy+quic": func(b server.Bound) string { return b.QUIC },
	} {
		hook := &dialled{to: map[string]bool{}}
		c, err := client.Connect(t.Context(), scheme+"://iggy:iggy@"+address(n.S[0].Bound()), client.WithHooks(hook))
		if err != nil {
			t.Fatal(err)
		}
		s, _ := stream.Number()
		id, _ := topic.Number()
		p := c.Producer(client.ID(s), client.ID(id))
		for range 2 * count { // partitions take turns
			if _, err := p.Send(t.Context(), client.Message{Payload: []byte("x")}); err != nil {
				t.Fatal(err)
			}
		}
		_ = c.Close()
		for i := range count {
			if a := address(n.S[i].Bound()); !hook.to[a] {
				t.Errorf("%s: node %d at %s was not connected to, but %v", scheme, i, a, hook.to)
			}
		}
		if len(hook.to) != count {
			t.Errorf("%s: connected to %v", scheme, hook.to)
		}
	}
}

// Released clients cannot read more than 10,000,000 bytes of an answer over QUIC.
func TestAnswersOverQUICAreCut(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	s := fleet.Start(t, fleet.AllTransports)
	o, err := client.ParseConnectionString("iggy+quic://iggy:iggy@" + s.Bound().QUIC)
	if err != nil {
		t.Fatal(err)
	}
	o.MaxReply, o.Reconnect.Disabled = 10_000_000, true
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.EnsureTopic(t.Context(), "s", "t", client.TopicConfig{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	const messages = 20
	p := c.Producer("s", "t")
	for range messages {
		if _, err := p.Send(t.Context(), client.Message{Payload: make([]byte, 900_000)}); err != nil {
			t.Fatal(err)
		}
	}
	got := 0
	for _, err := range c.Consumer("s", "t", "c").Messages(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if got++; got == messages {
			break
		}
	}
}
