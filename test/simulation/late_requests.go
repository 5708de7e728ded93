package simulation

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

// delayRequests returns a dialer whose connections go through a bad proxy. For one in so many of the eligible requests, the proxy drops
// the client's side of the connection and delivers the request anyway: at once, or when the client has long since repeated it.
func (a *actor) delayRequests(oneOf int, eligible func(request []byte) bool) simnet.Dialer {
	p := &proxy{actor: a, oneOf: oneOf, eligible: eligible, rng: a.newRand(a.rng.Uint64())}
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := a.dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return &proxiedConn{Conn: conn, proxy: p}, nil
	}
}

type proxy struct {
	actor    *actor
	oneOf    int
	eligible func(request []byte) bool

	mu  sync.Mutex
	rng *rand.Rand
}

// choose decides whether the connection breaks at a request, and how late that arrives.
func (p *proxy) choose(request []byte) (delay time.Duration, breaks bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.eligible(request) || !oneIn(p.rng, p.oneOf) {
		return 0, false
	}
	return pick[time.Duration](p.rng, 0, 1, 1, 1) * upTo(p.rng, 3*time.Second), true
}

// proxiedConn expects a request to begin a write.
type proxiedConn struct {
	net.Conn
	proxy  *proxy
	broken atomic.Bool // for the client

	mu   sync.Mutex
	held []byte // once it is set, the proxy owns Conn
}

func (c *proxiedConn) Write(b []byte) (int, error) {
	if c.broken.Load() {
		return 0, io.ErrClosedPipe
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		delay, breaks := c.proxy.choose(b)
		if !breaks {
			return c.Conn.Write(b)
		}
		c.proxy.actor.clients.Go(func() { c.deliverLate(delay) })
	}
	c.held = append(c.held, b...)
	return len(b), nil
}

func (c *proxiedConn) deliverLate(delay time.Duration) {
	defer c.Conn.Close()
	a := c.proxy.actor
	sleep(a.ctx, time.Millisecond) // for the rest of the request
	c.broken.Store(true)
	_ = c.SetReadDeadline(time.Now()) // ends a read in progress
	if !sleep(a.ctx, delay) || c.SetWriteDeadline(time.Time{}) != nil {
		return
	}
	a.rec.saw(requestDelayed)
	c.mu.Lock()
	_, _ = c.Conn.Write(c.held) // the node may have closed the connection
	c.mu.Unlock()
	sleep(a.ctx, 2*time.Second)
}

func (c *proxiedConn) Read(b []byte) (n int, err error) {
	if !c.broken.Load() {
		n, err = c.Conn.Read(b)
	}
	if c.broken.Load() {
		return 0, io.EOF
	}
	return n, err
}

func (c *proxiedConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held != nil {
		return nil
	}
	return c.Conn.Close()
}
