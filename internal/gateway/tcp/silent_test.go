package tcp

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A socket that never sends a frame gives its slot back after the header timeout, with or without a transport handshake before it.
func TestSilentConnectionIsClosed(t *testing.T) {
	for _, transport := range []wire.Transport{wire.TransportTCP, wire.TransportWebSocket} {
		t.Run(transport.String(), func(t *testing.T) {
			t.Parallel()
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			if transport == wire.TransportWebSocket {
				ln = carrier.WebSockets(ln, carrier.WebSocketConfig{MaxMessage: 1 << 20})
			}
			g := Serve(Config{Handler: &fake{}, HeaderTimeout: 100 * time.Millisecond, UnboundIdle: time.Hour}, Listener{ln, transport})
			defer func() { _ = g.Close(t.Context()) }()
			c := dial(t, g)
			if transport == wire.TransportWebSocket {
				if _, err := carrier.DialWebSocket(t.Context(), c.Conn, ln.Addr().String()); err != nil {
					t.Logf("closed during the handshake already: %v", err)
				}
			}
			if _, _, err := c.read(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("still open: %v", err)
			}
			eventually(t, func() bool { return g.Stats().Active.Load() == 0 })
		})
	}
}

// The first frame, such as a ping before the login, earns the longer idle time.
func TestFirstFrameExtendsIdleTime(t *testing.T) { virtualtime.Test(t, testFirstFrameExtendsIdleTime) }

func testFirstFrameExtendsIdleTime(t *testing.T) {
	g := serve(t, &fake{}, Config{HeaderTimeout: 250 * time.Millisecond, UnboundIdle: time.Hour})
	talker := dial(t, g)
	talker.send(request(2, "x"))
	talker.expect(2, "x")
	if _, _, err := dial(t, g).read(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the later, silent connection is still open: %v", err)
	}
	talker.send(request(4, "y"))
	talker.expect(4, "y")
}
