package protocol

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func withPatience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
	t.Cleanup(cancel)
	return ctx
}

// quicClient uses a stream for each request, as Iggy's clients do.
type quicClient struct {
	*quic.Conn
	frames *fleet.Raw // encodes the requests
}

func dialQUIC(t *testing.T, s *fleet.Node) *quicClient {
	t.Helper()
	qc, err := quic.DialAddr(withPatience(t), s.Bound().QUIC, &tls.Config{InsecureSkipVerify: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(withPatience(t), func() { _ = qc.CloseWithError(0, "the test is over") })
	return &quicClient{qc, &fleet.Raw{T: t, Client: wire.NewID()}}
}

func loginQUIC(t *testing.T, s *fleet.Node) *quicClient {
	t.Helper()
	c := dialQUIC(t, s)
	if _, err := c.exchange(c.frames.Frame(fleet.LoginBody("iggy", "iggy"))); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *quicClient) exchange(frame []byte) ([]byte, error) {
	stream, err := c.OpenStreamSync(c.Context())
	if err != nil {
		return nil, err
	}
	if _, err := stream.Write(frame); err != nil {
		return nil, err
	}
	if err := stream.Close(); err != nil {
		return nil, err
	}
	reply, err := io.ReadAll(stream)
	if err == nil && len(reply) < wire.HeaderSize {
		err = fmt.Errorf("a reply of %d bytes", len(reply))
	}
	return reply, err
}

func pingFrame(number uint64, body int) []byte {
	h := wire.RequestHeader{Client: wire.U128{Lo: 1}, Request: number, Operation: wire.OpNonReplicated, Code: wire.CodePing}
	return wire.AppendRequest(nil, h, make([]byte, body))
}

// A client that gives up on a request cancels its stream. The connection, and so the session, goes on.
func TestCanceledQUICStreamKeepsTheConnection(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, fleet.AllTransports)
	for name, abandon := range map[string]func(*quic.Stream){
		"before the request": func(stream *quic.Stream) { stream.CancelWrite(0) },
		"before the reply": func(stream *quic.Stream) {
			stream.CancelRead(0)
			_, _ = stream.Write(pingFrame(1, 10_000))
			_ = stream.Close()
		},
	} {
		c := loginQUIC(t, s)
		for range 20 { // more than a connection may have open
			stream, err := c.OpenStreamSync(c.Context())
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			abandon(stream)
		}
		var h wire.ReplyHeader
		if reply, err := c.exchange(pingFrame(2, 0)); err != nil || h.Decode(reply[:wire.HeaderSize]) != nil || h.Request != 2 {
			t.Errorf("%s: the next request got reply %d: %v", name, h.Request, err)
		}
	}
}

// Streams that wait for their turn must not use up the connection's flow control window, or the one being read never completes.
func TestConcurrentLargeQUICRequests(t *testing.T) {
	t.Parallel()
	for _, streams := range []int64{1, 10_000} {
		s := fleet.Start(t, func(c *server.Config) {
			fleet.AllTransports(c)
			c.QUIC.MaxStreams, c.QUIC.ReceiveWindow, c.QUIC.StreamReceiveWindow = streams, 512<<10, 512<<10
		})
		c := loginQUIC(t, s)
		var wg sync.WaitGroup
		for i := range uint64(6) {
			wg.Go(func() {
				if _, err := c.exchange(pingFrame(i+1, 600<<10)); err != nil {
					t.Errorf("limit of %d streams, request %d: %v", streams, i, err)
				}
			})
		}
		wg.Wait()
	}
}

// What arrives on a stream that is not being read stays in the node's memory, outside its budget.
func TestQUICBuffersLittleBeforeLogin(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { fleet.AllTransports(c); c.Bus.HandshakeGrace = 2 * fleet.Patience })
	c := dialQUIC(t, s)
	for _, size := range []int{1, 100 << 10, 100 << 10, 100 << 10, 100 << 10} { // the node waits for the rest of the first stream
		stream, err := c.OpenStreamSync(c.Context())
		if err != nil {
			break // the node has closed the connection
		}
		_, _ = stream.Write(make([]byte, size)) // within a stream's initial window
	}
	<-c.Context().Done()
	var closed *quic.ApplicationError
	err := context.Cause(c.Context())
	if !errors.As(err, &closed) || !closed.Remote || !strings.Contains(closed.ErrorMessage, "before login") {
		t.Errorf("the connection ended with: %v", err)
	}
}

// A producer sizes its batches by the limit that the node announces. A larger batch would end the connection at every retry.
func TestProducerRespectsWebSocketMessageLimit(t *testing.T) {
	t.Parallel()
	const limit = 64 << 10
	s := fleet.Start(t, func(c *server.Config) {
		fleet.AllTransports(c)
		c.WebSocket.MaxMessage, c.WebSocket.MaxFrame = limit, limit
	})
	ctx := withPatience(t)
	for url, want := range map[string]int{"iggy://iggy:iggy@" + s.Bound().TCP: 64 << 20, "iggy+ws://iggy:iggy@" + s.Bound().WebSocket: limit} {
		c, err := client.Connect(ctx, url, client.WithReconnect(client.Reconnect{Disabled: true}))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if capabilities, err := c.Capabilities(ctx); err != nil || capabilities.MaxFrame != want {
			t.Errorf("%s: announced limit %d, want %d: %v", url, capabilities.MaxFrame, want, err)
		}
		if _, err := c.EnsureTopic(ctx, "s", "t", client.TopicConfig{}); err != nil {
			t.Fatal(err)
		}
		p := c.Producer("s", "t")
		var stored atomic.Int64
		count := func(_ client.Confirmation, err error) {
			if err == nil {
				stored.Add(1)
			}
		}
		const messages = 500
		for range messages {
			if err := p.Enqueue(ctx, client.Message{Payload: make([]byte, 10_000)}, count); err != nil {
				t.Fatalf("%s: %v", url, err)
			}
		}
		if err := p.Close(ctx); err != nil || stored.Load() != messages {
			t.Errorf("%s: %d of %d messages stored: %v", url, stored.Load(), messages, err)
		}
	}
}
