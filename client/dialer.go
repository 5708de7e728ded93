package client

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/whippetmq/whippet/internal/base/dial"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/wire"
)

// Transport is the protocol that carries frames between a client and the nodes.
type Transport uint8

// The transports. A node listens on a separate port for each.
const (
	TCP Transport = iota
	QUIC
	WebSocket
	// HTTP sends one request at a time, and supports neither consumer groups nor Whippet's extensions. It is for networks that block the
	// other transports.
	HTTP
)

// port of a node; 0 = it does not offer the transport.
func (t Transport) port(n *wire.Node) uint16 {
	switch t {
	case QUIC:
		return n.QUIC
	case WebSocket:
		return n.WebSocket
	case HTTP:
		return n.HTTP
	default:
		return n.TCP
	}
}

// Dialer opens the byte stream that carries a connection's frames.
type Dialer interface {
	// Dial connects to "host:port". It must honor ctx, also during the handshake.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// TCPDialer dials TCP, with TLS if the field TLS is set. The zero value is ready to use.
type TCPDialer struct {
	// TLS encrypts the connection.
	TLS *TLSOptions
	// Nagle leaves TCP_NODELAY off.
	Nagle bool
}

// Dial implements [Dialer].
func (d *TCPDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := dial.TCP(ctx, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		if err := tcp.SetNoDelay(!d.Nagle); err != nil {
			_ = conn.Close()
			return nil, err
		}
	}
	if d.TLS == nil {
		return conn, nil
	}
	cfg, err := d.TLS.config(address)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	secure := tls.Client(conn, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}

// webSocketDialer dials WebSocket, over TLS when that is set.
type webSocketDialer struct{ TCPDialer }

// Dial implements [Dialer].
func (d *webSocketDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.TCPDialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return carrier.DialWebSocket(ctx, conn, address)
}

// quicDialer dials QUIC, which is never without TLS.
type quicDialer struct{ tls TLSOptions }

// Dial implements [Dialer].
func (d *quicDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	cfg, err := d.tls.config(address)
	if err != nil {
		return nil, err
	}
	return carrier.DialQUIC(ctx, address, cfg)
}

// httpDialer speaks HTTP, over TLS when that is set.
type httpDialer struct{ tls *TLSOptions }

// Dial implements [Dialer].
func (d *httpDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if d.tls == nil {
		return rest.Dial(ctx, address, nil)
	}
	cfg, err := d.tls.config(address)
	if err != nil {
		return nil, err
	}
	return rest.Dial(ctx, address, cfg)
}

// dialer is that of the transport, unless there is one of the caller's.
func (o *Options) dialer() Dialer {
	tcp := TCPDialer{TLS: o.TLS, Nagle: o.Nagle}
	switch {
	case o.Dialer != nil:
		return o.Dialer
	case o.Transport == WebSocket:
		return &webSocketDialer{tcp}
	case o.Transport == HTTP:
		return &httpDialer{o.TLS}
	case o.Transport != QUIC:
		return &tcp
	case o.TLS == nil:
		return &quicDialer{}
	default:
		return &quicDialer{*o.TLS}
	}
}

// config builds the TLS configuration for an address.
func (o *TLSOptions) config(address string) (*tls.Config, error) {
	return (*carrier.TLSOptions)(o).For(address)
}
