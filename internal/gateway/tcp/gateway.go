package tcp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/wire"
)

// Config of a gateway. Zero limits take the defaults in parentheses.
type Config struct {
	// Foreign returns the answer to a malformed header that is another protocol's, or nil. It may be nil.
	Foreign func(header []byte) []byte

	Handler gateway.Handler
	Logger  *slog.Logger
	Memory  *memory.Accounts // nil = those of a node of its own
	Limits  *gateway.Limits  // shared with other gateways; nil = its own, from Memory and MaxConnections

	MaxFrame        int           // largest frame, header included (64 MiB)
	MaxConnections  int           // further ones are closed at accept; 0 = no limit
	MaxRequests     int           // in flight per connection (256)
	MaxRequestBytes int           // in flight per connection; a larger request is admitted alone (a quarter of all, up to 32 MiB)
	HeaderTimeout   time.Duration // from the first byte of a header to its last, and until a new connection's first byte (10 s)
	BodyTimeout     time.Duration // of a body, besides a second for each 64 KiB (30 s)
	UnboundIdle     time.Duration // idle timeout of a connection that is not logged in (2 min)
	DrainTimeout    time.Duration // how long a closing connection waits for its replies (10 s)
}

func (c *Config) setDefaults() {
	def := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	defd := func(v *time.Duration, d time.Duration) {
		if *v <= 0 {
			*v = d
		}
	}
	def(&c.MaxFrame, 64<<20)
	def(&c.MaxRequests, 256)
	if c.Memory == nil {
		c.Memory = memory.New(memory.Unlimited, 1, 0)
	}
	if c.Limits == nil {
		c.Limits = gateway.NewLimits(c.Memory, c.MaxConnections)
	}
	def(&c.MaxRequestBytes, int(min(32<<20, c.Memory[memory.Requests].Size/4)))
	defd(&c.HeaderTimeout, 10*time.Second)
	defd(&c.BodyTimeout, 30*time.Second)
	defd(&c.UnboundIdle, 2*time.Minute)
	defd(&c.DrainTimeout, 10*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// Stats are counters since the start; Active is the present number.
type Stats struct {
	Accepted, Refused, Malformed, Slow, Frames, BytesIn, BytesOut, Panics atomic.Uint64
	Active                                                                atomic.Int64
}

// Listener is where the connections of a transport come from.
type Listener struct {
	net.Listener
	Transport wire.Transport
}

// Gateway is a number of running listeners with their connections, which share all limits.
type Gateway struct {
	cfg   Config
	from  []Listener
	stats Stats
	epoch time.Time

	wg   sync.WaitGroup // every goroutine of the gateway
	stop chan struct{}  // closed by Close

	mu      sync.Mutex
	conns   map[*conn]struct{}
	closing bool
	empty   chan struct{} // closed when closing and the last connection is gone
}

// Serve accepts connections on listeners, which it takes over, until Close.
func Serve(cfg Config, from ...Listener) *Gateway {
	cfg.setDefaults()
	g := &Gateway{cfg: cfg, from: from, epoch: time.Now(), stop: make(chan struct{}), conns: map[*conn]struct{}{}, empty: make(chan struct{})}
	g.wg.Add(1 + len(from))
	for _, ln := range from {
		go g.accept(ln)
	}
	go g.janitor()
	return g
}

// Stats of the gateway.
func (g *Gateway) Stats() *Stats { return &g.stats }

func (g *Gateway) accept(ln Listener) {
	defer g.wg.Done()
	backoff := 5 * time.Millisecond
	for {
		nc, err := ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			// Out of descriptors or memory: the next connection may find some.
			g.cfg.Logger.Warn("accept failed", "transport", ln.Transport, "error", err)
			t := time.NewTimer(backoff)
			select {
			case <-t.C:
			case <-g.stop:
				t.Stop()
				return
			}
			backoff = min(2*backoff, time.Second)
			continue
		}
		backoff = 5 * time.Millisecond
		if c := g.admit(nc, ln.Transport, nil); c != nil {
			go c.serve()
		}
	}
}

// ServeSwitched serves a connection of a Kafka listener until it ends. That listener has counted it in the limits.
func (g *Gateway) ServeSwitched(nc net.Conn, switched *broker.Switched) {
	if c := g.admit(nc, wire.TransportKafka, switched); c != nil {
		c.serve()
	}
}

// admit returns a connection that the caller must serve. When there are too many, it closes the socket and returns nil.
func (g *Gateway) admit(nc net.Conn, transport wire.Transport, switched *broker.Switched) *conn {
	g.mu.Lock()
	if g.closing || switched == nil && !g.cfg.Limits.AddConnection() {
		closing := g.closing
		g.mu.Unlock()
		if !closing && g.stats.Refused.Add(1) == 1 {
			g.cfg.Logger.Warn("connection refused: message_bus.connections_max reached", "limit", g.cfg.Limits.MaxConnections)
		}
		_ = nc.Close() // last: who sees it finds it counted
		return nil
	}
	c := &conn{g: g, nc: nc, switched: switched != nil, room: make(chan struct{}, 1), gone: make(chan struct{})}
	c.settled = make(chan struct{})
	c.in.init(nc)
	c.out.c, c.out.socket = c, socket.NewWriter(nc)
	for under := nc; c.out.gather == nil; {
		t, ok := under.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		under = t.NetConn()
		c.out.gather, _ = under.(*socket.Gatherer)
	}
	c.out.wake = make(chan struct{}, 1)
	g.wg.Add(1)
	g.stats.Active.Add(1)
	g.mu.Unlock()
	g.stats.Accepted.Add(1)
	var remote netip.AddrPort
	if a, ok := nc.RemoteAddr().(interface{ AddrPort() netip.AddrPort }); ok {
		remote = a.AddrPort()
	}
	if t, ok := nc.(*net.TCPConn); ok {
		_ = t.SetNoDelay(true) // the default of the library; said here because latency depends on it
	}
	c.awaitFirstFrame()
	peer := broker.Peer{Transport: transport, Address: remote, Panicked: c.panicked, Left: c.clientLeft, Busy: c.busy, Switched: switched}
	c.backlog.Deep = true // the only client that pipelines is limited by bytes
	peer.Arrival = func() (time.Time, time.Duration) { return g.epoch.Add(time.Duration(c.touched)), c.age }
	if limited, ok := nc.(interface{ MaxFrame() int }); ok {
		peer.MaxFrame = limited.MaxFrame()
	}
	c.streams, _ = nc.(carrier.Streams)
	c.h = g.cfg.Handler.Connect(peer, c)
	if q, ok := nc.(interface{ LimitUntil(loggedIn func() bool) }); ok {
		q.LimitUntil(c.h.Bound)
	}
	// Visible to the janitor and to Close only when complete.
	g.mu.Lock()
	if g.closing {
		g.mu.Unlock()
		c.h.Close()
		c.abort()
		g.uncount(c)
		g.wg.Done()
		return nil
	}
	g.conns[c] = struct{}{}
	g.mu.Unlock()
	return c
}

func (g *Gateway) uncount(c *conn) {
	if !c.switched {
		g.cfg.Limits.RemoveConnection()
	}
	g.stats.Active.Add(-1)
}

func (g *Gateway) forget(c *conn) {
	g.uncount(c)
	g.mu.Lock()
	delete(g.conns, c)
	if g.closing && len(g.conns) == 0 {
		close(g.empty)
	}
	g.mu.Unlock()
}

// janitor stops idle writers, and closes connections that do not finish a frame, do not read their replies, or never log in.
func (g *Gateway) janitor() {
	defer g.wg.Done()
	every := max(time.Millisecond, min(time.Second, g.cfg.HeaderTimeout/4, g.cfg.BodyTimeout/4, g.cfg.UnboundIdle/4))
	t := time.NewTicker(every)
	defer t.Stop()
	for turn := 1; ; turn++ {
		select {
		case <-g.stop:
			return
		case <-t.C:
		}
		now := g.now()
		late := func(t *atomic.Int64) bool { until := t.Load(); return until != 0 && now > until }
		g.mu.Lock()
		for c := range g.conns {
			switch {
			case late(&c.readUntil), late(&c.out.writeUntil):
				g.stats.Slow.Add(1)
				c.abort()
			case late(&c.idleUntil) && c.readUntil.Load() == 0 && !c.h.Bound():
				c.abort()
			}
			if turn%10 == 0 {
				c.out.retireIdle()
			}
		}
		g.mu.Unlock()
	}
}

// now is the time since the epoch in ns.
func (g *Gateway) now() int64 { return int64(time.Since(g.epoch)) }

// StopAccepting closes the listeners. Existing connections stay open.
func (g *Gateway) StopAccepting() {
	for _, ln := range g.from {
		_ = ln.Close() // may be closed already
	}
}

// DismissAll sends the current clients to other nodes, and waits until their requests are answered or ctx ends. A connection whose client
// must be told stays open for that until the client leaves, for at most notice, or until Close.
func (g *Gateway) DismissAll(ctx context.Context, notice time.Duration) {
	g.mu.Lock()
	conns := slices.Collect(maps.Keys(g.conns))
	for _, c := range conns {
		if c.notice == 0 {
			c.stop(notice)
		}
	}
	g.mu.Unlock()
	for _, c := range conns {
		select {
		case <-c.settled:
		case <-ctx.Done():
			return
		}
	}
}

// AwaitsDismissed reports whether a client that DismissAll has sent away has yet to leave.
func (g *Gateway) AwaitsDismissed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.conns {
		if c.notice > lastWords {
			return true
		}
	}
	return false
}

// Close stops accepting, lets every connection answer what it has read, and
// ends them. When ctx ends first the rest is cut off. It waits for all
// goroutines of the gateway.
func (g *Gateway) Close(ctx context.Context) error {
	g.StopAccepting()
	g.mu.Lock()
	if g.closing {
		g.mu.Unlock()
		g.wg.Wait()
		return nil
	}
	g.closing = true
	n := len(g.conns)
	for c := range g.conns {
		c.stop(lastWords)
	}
	if n == 0 {
		close(g.empty)
	}
	g.mu.Unlock()
	close(g.stop)
	var err error
	select {
	case <-g.empty:
	case <-ctx.Done():
		g.mu.Lock()
		left := len(g.conns)
		for c := range g.conns {
			c.abort()
		}
		g.mu.Unlock()
		if left > 0 {
			err = fmt.Errorf("close gateway: %d of %d connections aborted: %w", left, n, context.Cause(ctx))
		}
	}
	g.wg.Wait()
	return err
}
