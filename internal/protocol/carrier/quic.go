package carrier

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/whippetmq/whippet/internal/base/dial"
)

// QUICConfig of a node.
type QUICConfig struct {
	TLS *tls.Config
	// MaxStreams is how many requests a client may have in flight.
	MaxStreams int64
	// MaxHandshakes is how many connections may be in their handshake; 0 = 1024.
	MaxHandshakes int64
	// PacketSize is that of the first packets; larger ones are tried later.
	PacketSize uint16
	// ConnectionWindow and StreamWindow bound the bytes that have come and are not read.
	ConnectionWindow, StreamWindow uint64
	// Handshake bounds the time until a connection is made; Idle ends silent connections, which KeepAlive prevents.
	// 0 = never.
	Handshake, Idle, KeepAlive time.Duration
	// ResetKey is the secret for stateless resets (RFC 9000, section 10.3). A node that restarts with the same key tells its former
	// clients at once that their connections are gone. nil = they find out by their idle timeout.
	ResetKey *ResetKey
}

// ResetKey is a key for stateless resets.
type ResetKey = quic.StatelessResetKey

const (
	// never is an idle time-out that does not come.
	never = 365 * 24 * time.Hour
	// aheadStreams are opened before those before them are known to be through: what tells a client that it may open
	// another one waits for its acknowledgement, which it may hold back for 25 ms.
	aheadStreams = 8
	// firstWindow is how much may come unread at first. It grows with what is read, but slowly: a frame should not wait for that.
	firstWindow = 4 << 20
)

// ListenQUIC listens on a socket for connections whose clients speak QUIC. Those that were made outlive the listener, but not the socket,
// which stays the caller's.
func ListenQUIC(socket net.PacketConn, c QUICConfig) (net.Listener, error) {
	if c.Idle == 0 {
		c.Idle = never
	}
	pending := &handshakes{limit: cmp.Or(c.MaxHandshakes, defaultMaxHandshakes)}
	transport := &quic.Transport{ // ends when the socket is closed
		Conn: coalesce(socket), StatelessResetKey: c.ResetKey, VerifySourceAddress: pending.needsRetry, ConnContext: pending.begin,
	}
	config := &quic.Config{
		HandshakeIdleTimeout: c.Handshake / 2, MaxIdleTimeout: c.Idle, KeepAlivePeriod: c.KeepAlive, InitialPacketSize: c.PacketSize,
	}
	c.flowControl(config)
	ln, err := transport.Listen(c.TLS, config)
	if err != nil {
		return nil, err
	}
	return &quicListener{ln, int(min(c.MaxStreams, MaxQUICStreams))}, nil
}

type quicListener struct {
	*quic.Listener
	maxStreams int
}

func (l *quicListener) Accept() (net.Conn, error) {
	qc, err := l.Listener.Accept(context.Background())
	if errors.Is(err, quic.ErrServerClosed) {
		return nil, net.ErrClosed
	}
	if err != nil {
		return nil, err
	}
	endHandshake(qc)
	c := &quicServed{Conn: qc, maxStreams: l.maxStreams, answered: make(chan struct{}, 1)}
	c.reading, c.stop = context.WithCancel(qc.Context())
	return c, nil
}

// Leave waits, for a moment, until what was written has gone: closing the connection would overtake it.
func (c *quicServed) Leave() {
	t := time.NewTimer(min(closeTimeout, 5*time.Millisecond+2*c.ConnectionStats().SmoothedRTT))
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.Context().Done():
	}
}

// Close implements net.Conn.
func (c *quicServed) Close() error { return c.CloseWithError(0, "") }

// SetReadDeadline implements net.Conn.
func (c *quicServed) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stop()
	if t.IsZero() {
		c.reading, c.stop = context.WithCancel(c.Context())
	} else {
		c.reading, c.stop = context.WithDeadlineCause(c.Context(), t, os.ErrDeadlineExceeded)
	}
	if c.current != nil {
		return c.current.s.SetReadDeadline(t)
	}
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *quicServed) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// SetDeadline implements net.Conn.
func (c *quicServed) SetDeadline(time.Time) error { return errors.ErrUnsupported }

const (
	// Of a client, as released ones have them.
	clientIdle      = 10 * time.Second
	clientKeepAlive = 5 * time.Second
	// clientWindow is how much of the replies may have come and not be read.
	clientWindow = 16 << 20
)

// DialQUIC connects to a node.
func DialQUIC(ctx context.Context, address string, c *tls.Config) (net.Conn, error) {
	to, err := resolveUDP(ctx, address)
	if err != nil {
		return nil, err
	}
	socket, err := net.DialUDP("udp", nil, to)
	if err != nil {
		return nil, err
	}
	qc, err := quic.Dial(ctx, coalesce(connected{socket}), to, c, &quic.Config{
		MaxIdleTimeout: clientIdle, KeepAlivePeriod: clientKeepAlive, MaxIncomingStreams: -1, MaxIncomingUniStreams: -1,
		InitialConnectionReceiveWindow: firstWindow, MaxConnectionReceiveWindow: clientWindow,
		InitialStreamReceiveWindow: firstWindow, MaxStreamReceiveWindow: clientWindow,
	})
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return &quicDialled{Conn: qc, socket: socket, asked: make(chan *quic.Stream, 1)}, nil
}

// resolveUDP is net.ResolveUDPAddr with a context: it prefers an IPv4 address, too.
func resolveUDP(ctx context.Context, address string) (*net.UDPAddr, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "udp", service)
	if err != nil || host == "" {
		return &net.UDPAddr{Port: port}, err
	}
	found, err := dial.Lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	ip := found[max(0, slices.IndexFunc(found, func(a net.IPAddr) bool { return a.IP.To4() != nil }))]
	return &net.UDPAddr{IP: ip.IP, Port: port, Zone: ip.Zone}, nil
}

// connected is a client's connected UDP socket. The kernel reports immediately that the remote port is closed, as after a node crash;
// detecting that by silence would take clientIdle.
type connected struct{ *net.UDPConn }

// ReadMsgUDP passes over what the system says of packets that were too large: the library finds their size out by trying.
func (c connected) ReadMsgUDP(p, about []byte) (n, said, flags int, from *net.UDPAddr, err error) {
	for {
		n, said, flags, from, err = c.UDPConn.ReadMsgUDP(p, about)
		if !errors.Is(err, syscall.EMSGSIZE) {
			return n, said, flags, from, err
		}
	}
}

// WriteMsgUDP sends to the other end: the address of a connected socket cannot be given again.
func (c connected) WriteMsgUDP(p, about []byte, _ *net.UDPAddr) (n, said int, err error) {
	return c.UDPConn.WriteMsgUDP(p, about, nil)
}

// WriteTo implements net.PacketConn.
func (c connected) WriteTo(p []byte, _ net.Addr) (int, error) { return c.Write(p) }

// quicDialled is the side of a client. Each frame gets a stream, until Join is called.
type quicDialled struct {
	*quic.Conn
	socket net.PacketConn
	joined atomic.Bool
	asked  chan *quic.Stream // those from which replies were not read

	// Of who writes.
	out      *quic.Stream // nil = the next frame begins one
	frames   splitter
	deadline time.Time

	in *quic.Stream // of who reads; nil = the next one of asked
}

// Join sends all further frames on one stream, so that requests need not wait for earlier replies. Whippet nodes accept that.
func (c *quicDialled) Join() { c.joined.Store(true) }

// Write implements net.Conn.
func (c *quicDialled) Write(p []byte) (done int, err error) {
	for done < len(p) {
		if c.out == nil {
			if err := c.begin(); err != nil {
				return done, err
			}
		}
		n, end := c.frames.next(p[done:])
		n, err := c.out.Write(p[done : done+n])
		if done += n; err != nil {
			return done, err
		}
		if end && !c.joined.Load() {
			if err := c.out.Close(); err != nil {
				return done, err
			}
			c.out = nil
		}
	}
	return done, nil
}

// begin opens a stream.
func (c *quicDialled) begin() error {
	ctx := c.Context()
	if !c.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, c.deadline)
		defer cancel()
	}
	s, err := c.OpenStreamSync(ctx)
	if err != nil {
		return err
	}
	_ = s.SetWriteDeadline(c.deadline) // never fails
	select {
	case c.asked <- s:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	c.out = s
	return nil
}

// Read implements net.Conn.
func (c *quicDialled) Read(p []byte) (int, error) {
	for {
		if c.in == nil {
			select {
			case c.in = <-c.asked:
			case <-c.Context().Done():
				return 0, context.Cause(c.Context())
			}
		}
		n, err := c.in.Read(p)
		if errors.Is(err, io.EOF) {
			c.in, err = nil, nil
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// Close implements net.Conn.
func (c *quicDialled) Close() error { return errors.Join(c.CloseWithError(0, ""), c.socket.Close()) }

// SetWriteDeadline implements net.Conn. It belongs to the side that writes.
func (c *quicDialled) SetWriteDeadline(t time.Time) error {
	if c.deadline = t; c.out != nil {
		return c.out.SetWriteDeadline(t)
	}
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *quicDialled) SetReadDeadline(time.Time) error { return errors.ErrUnsupported }

// SetDeadline implements net.Conn.
func (c *quicDialled) SetDeadline(time.Time) error { return errors.ErrUnsupported }
