package carrier

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
)

const (
	defaultMaxHandshakes = 1024
	// MaxQUICStreams caps QUICConfig.MaxStreams. No client keeps more requests in flight, and more streams mean smaller windows.
	MaxQUICStreams = 256
	// anonymousBacklog is how many bytes may be received and not read before login, checked every backlogInterval.
	anonymousBacklog = 256 << 10
	backlogInterval  = 100 * time.Millisecond
)

// flowControl sets the stream limit and the receive windows. One stream is read at a time, and only its window grows. All others
// together can fill half of the connection's window at most: if they could fill it, that stream would wait for credit forever.
func (c *QUICConfig) flowControl(q *quic.Config) {
	q.MaxIncomingStreams, q.MaxIncomingUniStreams = min(c.MaxStreams, MaxQUICStreams)+aheadStreams, -1
	q.InitialConnectionReceiveWindow, q.MaxConnectionReceiveWindow = c.ConnectionWindow, c.ConnectionWindow
	share := max(1, c.ConnectionWindow/2/uint64(q.MaxIncomingStreams))
	q.InitialStreamReceiveWindow, q.MaxStreamReceiveWindow = min(c.StreamWindow, firstWindow, share), c.StreamWindow
}

// handshakes counts the connections that are not accepted yet. They hold memory, but no other limit sees them.
type handshakes struct {
	limit   int64
	pending atomic.Int64
}

// handshakeKey is the key, in a connection's context, of the function that takes it out of the count.
type handshakeKey struct{}

var errTooManyHandshakes = errors.New("too many QUIC handshakes")

// needsRetry has new clients prove their address first (RFC 9000, section 8.1.2) once half of the limit is used, so that packets with
// forged addresses cannot use the rest.
func (h *handshakes) needsRetry(net.Addr) bool { return h.pending.Load() >= h.limit/2 }

// begin counts a connection until it is accepted or its context ends.
func (h *handshakes) begin(ctx context.Context, _ *quic.ClientInfo) (context.Context, error) {
	if h.pending.Add(1) > h.limit {
		h.pending.Add(-1)
		return nil, errTooManyHandshakes
	}
	end := sync.OnceFunc(func() { h.pending.Add(-1) })
	context.AfterFunc(ctx, end)
	return context.WithValue(ctx, handshakeKey{}, end), nil
}

func endHandshake(qc *quic.Conn) { qc.Context().Value(handshakeKey{}).(func())() }

// LimitUntil closes the connection if the client sends much more than is read before loggedIn reports true. The library keeps such data
// in memory up to the receive window, which is fixed by the handshake and has to be large for throughput. Packet overhead counts as unread.
func (c *quicServed) LimitUntil(loggedIn func() bool) {
	time.AfterFunc(backlogInterval, func() {
		received := c.ConnectionStats().BytesReceived
		switch {
		case c.Context().Err() != nil || loggedIn():
		case received > c.consumed.Load()+anonymousBacklog:
			_ = c.CloseWithError(0, "too much data before login")
		default:
			c.LimitUntil(loggedIn)
		}
	})
}
