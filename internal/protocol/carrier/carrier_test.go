package carrier

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/quic-go/quic-go"
	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 30 * time.Second

func frame(number uint64, body int) []byte {
	h := wire.RequestHeader{Client: wire.U128{Lo: 1}, Request: number, Operation: wire.OpNonReplicated, Code: wire.CodePing}
	return wire.AppendRequest(nil, h, bytes.Repeat([]byte{byte(number)}, body))
}

// The ends of frames are found however the stream is cut.
func TestSplitter(t *testing.T) {
	var stream []byte
	var ends []int
	for i, body := range []int{0, 1, 300, 0, 5000} {
		stream = append(stream, frame(uint64(i+1), body)...)
		ends = append(ends, len(stream))
	}
	for _, cut := range []int{1, 51, 52, 53, 255, 256, 257, 1000, len(stream)} {
		var s splitter
		var got []int
		for at := 0; at < len(stream); {
			for p := stream[at:min(at+cut, len(stream))]; len(p) > 0; {
				n, end := s.next(p)
				if at, p = at+n, p[n:]; end {
					got = append(got, at)
				}
				if s.inside() == end {
					t.Fatalf("cut %d, at %d: inside %v, end %v", cut, at, s.inside(), end)
				}
			}
		}
		if len(got) != len(ends) || got[len(got)-1] != ends[len(ends)-1] || got[1] != ends[1] {
			t.Errorf("cut %d: ends %v, want %v", cut, got, ends)
		}
	}
}

func certificate(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
}

func listenQUIC(t *testing.T) net.Listener {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln, err := ListenQUIC(socket, QUICConfig{TLS: certificate(t), MaxStreams: 1, ConnectionWindow: 64 << 20, StreamWindow: 64 << 20,
		Handshake: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = ln.Close()
		_ = socket.Close()
	})
	return ln
}

func listenWebSocket(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return WebSockets(ln, WebSocketConfig{MaxMessage: 64 << 20})
}

// echo answers each frame with itself, in pieces that have nothing to do with frames, until the client leaves.
func echo(t *testing.T, ln net.Listener) <-chan error {
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		nc, err := ln.Accept()
		if err == nil {
			_, err = io.CopyBuffer(struct{ io.Writer }{nc}, struct{ io.Reader }{nc}, make([]byte, 999))
			_ = nc.Close()
		}
		ended <- err
	}()
	t.Cleanup(func() {
		_ = ln.Close()
		<-ended
	})
	return ended
}

// Both sides of a transport see a stream of frames, with one request at a time and with many.
func TestFramesArrive(t *testing.T) {
	dialWebSocket := func(ctx context.Context, address string) (net.Conn, error) {
		nc, err := net.Dial("tcp", address)
		if err != nil {
			return nil, err
		}
		return DialWebSocket(ctx, nc, address)
	}
	dialQUIC := func(ctx context.Context, address string) (net.Conn, error) {
		return DialQUIC(ctx, address, &tls.Config{InsecureSkipVerify: true})
	}
	for _, tt := range []struct {
		name   string
		listen func(*testing.T) net.Listener
		dial   func(context.Context, string) (net.Conn, error)
	}{{"WebSocket", listenWebSocket, dialWebSocket}, {"QUIC", listenQUIC, dialQUIC}} {
		t.Run(tt.name, func(t *testing.T) {
			ln := tt.listen(t)
			echo(t, ln)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			nc, err := tt.dial(ctx, ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = nc.Close() }()
			expect := func(want []byte) {
				t.Helper()
				got := make([]byte, len(want))
				if _, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
					t.Fatalf("%d bytes came back wrong: %v", len(want), err)
				}
			}
			for i, body := range []int{0, 1, 700, 100_000, 5 << 20} {
				f := frame(uint64(i+1), body)
				if _, err := nc.Write(f[:wire.HeaderSize]); err != nil {
					t.Fatal(err)
				}
				if _, err := nc.Write(f[wire.HeaderSize:]); err != nil {
					t.Fatal(err)
				}
				expect(f)
			}
			if j, ok := nc.(interface{ Join() }); ok {
				j.Join()
			}
			var all []byte
			for i := range uint64(50) {
				all = append(all, frame(i, int(i)*100)...)
			}
			if _, err := nc.Write(all); err != nil {
				t.Fatal(err)
			}
			expect(all)
		})
	}
}

// A node that was killed says nothing over QUIC, but its machine does: clients go to another one at once, as over TCP.
func TestKilledNodeQUIC(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln, err := ListenQUIC(socket, QUICConfig{TLS: certificate(t), MaxStreams: 1, ConnectionWindow: 1 << 20, StreamWindow: 1 << 20,
		Handshake: patience})
	if err != nil {
		t.Fatal(err)
	}
	ended := echo(t, ln)
	dial := func() (net.Conn, error) {
		return DialQUIC(t.Context(), socket.LocalAddr().String(), &tls.Config{InsecureSkipVerify: true})
	}
	nc, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	f := frame(1, 100)
	if _, err := nc.Write(f); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(nc, f); err != nil {
		t.Fatal(err)
	}
	_ = socket.Close()
	<-ended
	began := time.Now()
	_, _ = nc.Write(f)
	if _, err := nc.Read(f); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after %v the connection said: %v", time.Since(began), err)
	}
	if _, err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a new connection: %v", err)
	}
}

// Released clients put one frame on a stream of QUIC, finish it, and read the answer to its end.
func TestStreamPerRequest(t *testing.T) {
	ln := listenQUIC(t)
	ended := echo(t, ln)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	qc, err := quic.DialAddr(ctx, ln.Addr().String(), &tls.Config{InsecureSkipVerify: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		s, err := qc.OpenStreamSync(ctx)
		if err != nil {
			t.Fatal(err)
		}
		want := frame(uint64(i), i*10)
		if _, err := s.Write(want); err != nil {
			t.Fatal(err)
		}
		_ = s.Close()
		if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("answer %d: %d bytes, %v", i, len(got), err)
		}
	}
	s, err := qc.OpenStreamSync(ctx)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = s.Write(frame(1, 100)[:300])
	_ = s.Close()
	if err := <-ended; !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a stream that ends inside a frame: %v", err)
	}
	<-qc.Context().Done()
}

// The streams of a connection may hear that the client has left before the connection's own context ends.
func TestClientLeavesQUIC(t *testing.T) {
	ln := listenQUIC(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	qc, err := quic.DialAddr(ctx, ln.Addr().String(), &tls.Config{InsecureSkipVerify: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	served := nc.(*quicServed)
	served.reading, served.stop = context.WithCancel(ctx) // does not end with the connection
	_ = qc.CloseWithError(0, "")
	if n, err := served.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("the client has left: %d bytes, %v", n, err)
	}
	_ = served.Close()
}

// What is no WebSocket gets an answer of HTTP, and what is no frame ends the connection.
func TestNoWebSocket(t *testing.T) {
	for _, tt := range []struct{ request, answer string }{
		{"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 400 Bad Request\r\n"},
		{"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", "HTTP/1.1 400 Bad Request\r\n"},
		{string(frame(1, 0)), ""},
		{"GET / HTTP/1.1\r\nA: " + strings.Repeat("x", 2*maxUpgrade), ""},
	} {
		ln := listenWebSocket(t)
		ended := echo(t, ln)
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(nc, tt.request)
		_ = nc.(*net.TCPConn).CloseWrite()
		answer, _ := io.ReadAll(nc) // may be reset
		_ = nc.Close()
		if !strings.HasPrefix(string(answer), tt.answer) {
			t.Errorf("%.20q: %q", tt.request, answer)
		}
		if err := <-ended; err == nil {
			t.Errorf("%.20q was accepted", tt.request)
		}
	}

	ln := listenWebSocket(t)
	ended := echo(t, ln)
	ws, _, err := websocket.Dial(t.Context(), "ws://"+ln.Addr().String()+"/any/path", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ws.CloseNow() }()
	if err := ws.Write(t.Context(), websocket.MessageText, frame(1, 0)); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "text message") {
		t.Errorf("a text message: %v", err)
	}
}

type counted struct {
	net.Conn
	writes int
}

func (c *counted) Write(p []byte) (int, error) {
	c.writes++
	return c.Conn.Write(p)
}
