package carrier

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"
)

// deafSocket discards what it receives, like a client behind an address that is not its own. It reports the first packet.
type deafSocket struct {
	net.PacketConn
	heard func()
}

func (s deafSocket) ReadFrom(p []byte) (int, net.Addr, error) {
	for {
		if _, _, err := s.PacketConn.ReadFrom(p); err != nil {
			return 0, nil, err
		}
		s.heard()
	}
}

func TestQUICHandshakesAreBounded(t *testing.T) {
	t.Parallel()
	const limit = 4
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	var begun atomic.Int64
	secure := certificate(t)
	secure.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { begun.Add(1); return nil, nil }
	ln, err := ListenQUIC(socket, QUICConfig{
		TLS: secure, MaxStreams: 1, ConnectionWindow: 1 << 20, StreamWindow: 1 << 20, Handshake: 2 * patience, MaxHandshakes: limit,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	trusting := &tls.Config{InsecureSkipVerify: true}

	for range 2 * limit {
		own, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		answered, heard := context.WithCancel(ctx)
		clients.Go(func() {
			_, _ = quic.Dial(ctx, deafSocket{own, heard}, ln.Addr(), trusting, nil)
			_ = own.Close()
		})
		<-answered.Done()
	}
	if n := begun.Load(); n > limit/2 {
		t.Fatalf("%d handshakes were begun for clients that never proved their address, want at most %d", n, limit/2)
	}

	// Other clients still connect, and a completed handshake no longer counts.
	for range 2 * limit {
		nc, err := DialQUIC(ctx, ln.Addr().String(), trusting)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = nc.Close() }()
		if _, err := ln.Accept(); err != nil {
			t.Fatal(err)
		}
	}

	for range limit / 2 {
		stalled, stall := context.WithCancel(ctx)
		stalling := trusting.Clone()
		stalling.VerifyConnection = func(tls.ConnectionState) error { stall(); <-ctx.Done(); return ctx.Err() }
		clients.Go(func() { _, _ = DialQUIC(ctx, ln.Addr().String(), stalling) })
		<-stalled.Done()
	}
	var refused *quic.TransportError
	if _, err := DialQUIC(ctx, ln.Addr().String(), trusting); !errors.As(err, &refused) || refused.ErrorCode != quic.ConnectionRefused {
		t.Errorf("a handshake over the limit: %v", err)
	}
}

// Not parallel: it replaces the process's resolver.
func TestDialQUICIsCanceledDuringTheNameLookup(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	usual := net.DefaultResolver
	defer func() { net.DefaultResolver = usual }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(_ context.Context, _, _ string) (net.Conn, error) {
		cancel()
		<-t.Context().Done() // the lookup outlives the attempt, which must not wait for it
		return nil, errors.New("the name server is silent")
	}}
	if _, err := DialQUIC(ctx, "node.invalid.:8080", &tls.Config{MinVersion: tls.VersionTLS13}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}
