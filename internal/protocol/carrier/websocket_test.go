package carrier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// webSocketPipe returns both ends of a WebSocket over a pipe, which has no buffer: a write blocks until the other end reads.
func webSocketPipe(t *testing.T, maxMessage int64) (client *webSocketDialled, node *webSocketServed) {
	t.Helper()
	here, there := net.Pipe()
	t.Cleanup(func() { _, _ = here.Close(), there.Close() })
	node = &webSocketServed{webSocket: webSocket{Conn: &counted{Conn: there}}, cfg: &WebSocketConfig{MaxMessage: maxMessage}}
	accepted := make(chan error, 1)
	go func() { accepted <- node.Handshake() }()
	nc, err := DialWebSocket(t.Context(), &counted{Conn: here}, "node")
	if err = errors.Join(err, <-accepted); err != nil {
		t.Fatal(err)
	}
	return nc.(*webSocketDialled), node
}

// inBackground runs f until it blocks or returns.
func inBackground(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	synctest.Wait()
	return done
}

func discard(r io.Reader) <-chan error {
	return inBackground(func() error { _, err := io.Copy(io.Discard, r); return err })
}

func send(w io.Writer, p []byte) <-chan error {
	return inBackground(func() error { _, err := w.Write(p); return err })
}

func TestWebSocketMessageLimitIsExact(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		largest := frame(1, 1000)
		client, node := webSocketPipe(t, int64(len(largest)))
		told := discard(client)
		send(client, append(frame(1, 1000), frame(2, 1001)...))
		if got, err := io.ReadAll(node); err == nil || !bytes.HasPrefix(got, largest) || len(got) > 2*len(largest) {
			t.Errorf("read %d bytes: %v", len(got), err)
		}
		if err := <-told; websocket.CloseStatus(err) != websocket.StatusMessageTooBig {
			t.Errorf("the client got %v", err)
		}
	})
}

func TestWebSocketWritesAreCoalesced(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		discard(client)
		discard(node)
		for _, tt := range []struct {
			end          net.Conn
			body, writes int
		}{{client, 100, 1}, {client, 50_000, 1}, {client, 1 << 20, 32}, {node, 100, 1}, {node, 50_000, 1}, {node, 1 << 20, 3}} {
			below := tt.end.(interface{ NetConn() net.Conn }).NetConn().(*counted)
			before, f := below.writes, frame(1, tt.body)
			if err := errors.Join(<-send(tt.end, f[:256]), <-send(tt.end, f[256:])); err != nil || below.writes-before > tt.writes {
				t.Errorf("%T, %d bytes: %d writes, want at most %d: %v", tt.end, tt.body, below.writes-before, tt.writes, err)
			}
		}
		if client.link.buffer != nil || node.link.buffer != nil {
			t.Error("an idle connection keeps its write buffer")
		}
	})
}

// The gateway extends the deadline of a body as its bytes arrive.
func TestWebSocketReadsAPartOfALargeMessage(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		const size, sent = 1 << 20, maxRead + 100
		header := []byte{0x82, 0xff, 0, 0, 0, 0, 0, size >> 16, 0, 0, 1, 1, 1, 1} // binary, 64-bit length, masking key
		send(client.Conn, append(header, make([]byte, sent)...))
		_ = node.SetReadDeadline(time.Now().Add(time.Second))
		got := make([]byte, size)
		n, err := io.ReadFull(node, got)
		if !errors.Is(err, os.ErrDeadlineExceeded) || n < maxRead || bytes.Count(got[:n], []byte{1}) != n {
			t.Errorf("read %d bytes, %d of them unmasked: %v", n, bytes.Count(got[:n], []byte{1}), err)
		}
	})
}

func TestWebSocketClose(t *testing.T) {
	for name, tt := range map[string]struct {
		peerReads, writing bool
		took               time.Duration
	}{"peer reads": {true, false, 0}, "peer is stalled": {false, false, closeTimeout}, "write is blocked": {false, true, closeTimeout}} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				client, node := webSocketPipe(t, 0)
				reader := discard(client)
				var peer, writer <-chan error
				if tt.peerReads {
					peer = discard(node)
				}
				if tt.writing {
					_ = client.SetWriteDeadline(time.Now().Add(time.Hour))
					writer = send(client, frame(1, 1<<20))
				}
				began := time.Now()
				if err := client.Close(); err != nil || time.Since(began) != tt.took {
					t.Errorf("Close took %v, want %v: %v", time.Since(began), tt.took, err)
				}
				if err := <-reader; !errors.Is(err, net.ErrClosed) {
					t.Errorf("the blocked read returned %v", err)
				}
				if tt.writing && <-writer == nil {
					t.Error("the blocked write succeeded")
				}
				if tt.peerReads && <-peer != nil {
					t.Error("the peer did not see a normal end")
				}
			})
		})
	}
}

func TestWebSocketWithoutCloseFrameIsTruncated(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		_ = client.Conn.Close()
		if err := <-discard(node); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %v", err)
		}
	})
}

func TestWebSocketClientAnswersAPingAfterItsWriteDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		discard(client)
		discard(node)
		_ = client.SetWriteDeadline(time.Now().Add(time.Second))
		if err := <-send(client, frame(1, 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := node.ws.Ping(ctx); err != nil {
			t.Error(err)
		}
		if err := <-send(client, frame(2, 0)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("write after the deadline: %v", err)
		}
	})
}

func TestWebSocketSurvivesAPingDuringABlockedWrite(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		reader, want := discard(node), frame(1, 1<<20)
		send(node, want)
		send(client.Conn, []byte{0x89, 0x80, 0, 0, 0, 0}) // an empty ping
		time.Sleep(time.Minute)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) || len(reader) > 0 {
			t.Errorf("read: %v; the node has stopped reading: %v", err, len(reader) > 0)
		}
	})
}

// A proxy may ping a client whose upload is slow.
func TestWebSocketClientSurvivesAPingDuringASlowWrite(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client, node := webSocketPipe(t, 0)
		reader, writer := discard(client), send(client, frame(1, 3<<20))
		send(node.Conn, []byte{0x89, 0}) // an empty ping
		for range 20 {
			time.Sleep(pongTimeout / 2)
			if _, err := io.CopyN(io.Discard, node.Conn, 2*writeBufferSize); err != nil {
				t.Fatal(err)
			}
		}
		discard(node.Conn)
		if len(reader) > 0 {
			t.Errorf("the client has stopped reading: %v", <-reader)
		}
		if err := <-writer; err != nil {
			t.Error(err)
		}
	})
}

func TestWebSocketCloseCodes(t *testing.T) {
	closeFrame := []byte{0x88, 0x82, 0, 0, 0, 0, 0x03, 0xf3} // internal error, which is echoed
	for name, tt := range map[string]struct {
		reply, request []byte
		want           websocket.StatusCode
	}{
		"close frame":                {nil, closeFrame, websocket.StatusInternalError},
		"close frame during a reply": {frame(1, 100)[:256], closeFrame, websocket.StatusInternalError},
		"unmasked frame":             {nil, []byte{0x82, 1, 0}, websocket.StatusProtocolError},
		"reserved opcode":            {nil, []byte{0x83, 0x80, 0, 0, 0, 0}, websocket.StatusProtocolError},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				client, node := webSocketPipe(t, 0)
				told := discard(client)
				if err := <-send(node, tt.reply); err != nil {
					t.Fatal(err)
				}
				send(client.Conn, tt.request)
				<-discard(node)
				node.Leave()
				_ = node.Close()
				if err := <-told; websocket.CloseStatus(err) != tt.want {
					t.Errorf("the client got %v, want %v", err, tt.want)
				}
			})
		})
	}
}

// The key and its answer are the example of RFC 6455.
func TestWebSocketHandshakeFollowsTheRFC(t *testing.T) {
	const key = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
	for name, tt := range map[string]struct{ protocol, version, keys, want string }{
		"spelling of the answer":     {"HTTP/1.1", "13", key, "\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"},
		"proxy that speaks HTTP/1.0": {"HTTP/1.0", "13", key, "at least HTTP/1.1"},
		"list of versions":           {"HTTP/1.1", "8, 13", key, "HTTP/1.1 400 "},
		"repeated key":               {"HTTP/1.1", "13", key + key, "HTTP/1.1 400 "},
		"only other versions":        {"HTTP/1.1", "8, 113", key, "HTTP/1.1 400 "},
		"no key":                     {"HTTP/1.1", "13", "", "HTTP/1.1 400 "},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				var response strings.Builder
				read := inBackground(func() error { _, err := io.Copy(&response, here); return err })
				send(here, []byte("GET / "+tt.protocol+"\r\nHost: node\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"+
					"Sec-WebSocket-Version: "+tt.version+"\r\n"+tt.keys+"\r\n"))
				node := &webSocketServed{webSocket: webSocket{Conn: there}, cfg: &WebSocketConfig{}}
				err := node.Handshake()
				_ = node.Close()
				if <-read; !strings.Contains(response.String(), tt.want) {
					t.Errorf("got %q, want %q: %v", &response, tt.want, err)
				}
			})
		})
	}
}

func TestDialWebSocketFails(t *testing.T) {
	for response, want := range map[string]string{
		"HTTP/1.1 403 Forbidden\r\n\r\n":             "websocket: bad handshake: 403 Forbidden",
		"HTTP/1.1 302 Found\r\nLocation: /a\r\n\r\n": "websocket: bad handshake: 302 Found",
		"HTTP/1.1 101": "websocket: context deadline exceeded",
	} {
		virtualtime.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			closed := discard(there)
			send(there, []byte(response))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := DialWebSocket(ctx, here, "node"); err == nil || err.Error() != want {
				t.Errorf("got %v, want %s", err, want)
			}
			<-closed
		})
	}
}
