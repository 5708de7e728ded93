package server_test

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// beat is between the times at which anything arrives: much does at once then, and runs beside each other.
	beat = 200 * time.Microsecond
	// giveUp is how long written bytes may stay unacknowledged before a connection breaks, as the nodes' links have it of the kernel.
	giveUp = time.Second
	// forgotten is when the other end notices that, which does not write.
	forgotten = 15 * time.Second
)

// network connects the machines of a run: streams of bytes that take their time, and that can be cut. Writing never waits: who holds
// a mutex meanwhile would stop the time for everybody who wants it.
type network struct {
	mu        sync.Mutex
	rng       *rand.Rand
	listeners map[string]*listener
	conns     map[*conn]struct{}
	last      int                         // number of a connection's end
	cuts      map[[2]string]bool          // host to host
	slow      map[[2]string]time.Duration // the longest delay there, when it is not the usual one
}

func newNetwork(seed uint64) *network {
	return &network{
		rng: rand.New(rand.NewPCG(seed, 1)), listeners: map[string]*listener{}, conns: map[*conn]struct{}{},
		cuts: map[[2]string]bool{}, slow: map[[2]string]time.Duration{},
	}
}

// listener implements net.Listener.
type listener struct {
	n      *network
	at     address
	queue  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

func (a address) host() string {
	h, _, _ := net.SplitHostPort(string(a))
	return h
}

func (n *network) listen(at string) *listener {
	l := &listener{n: n, at: address(at), queue: make(chan net.Conn, 1024), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[at] = l
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.n.mu.Lock()
		defer l.n.mu.Unlock()
		if l.n.listeners[string(l.at)] == l {
			delete(l.n.listeners, string(l.at))
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.at }

// dialer is for a host.
func (n *network) dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		there := address(to).host()
		for {
			n.mu.Lock()
			cut, pause := n.cuts[[2]string{from, there}] || n.cuts[[2]string{there, from}], n.delay(from, there)
			l := n.listeners[to]
			n.mu.Unlock()
			if cut {
				pause = 100 * time.Millisecond // the first packet is sent again and again
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(to), Err: ctx.Err()}
			}
			switch {
			case cut:
				continue
			case l == nil:
				return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(to), Err: syscall.ECONNREFUSED}
			}
			near, far := n.connect(address(from+":0"), l.at)
			select {
			case l.queue <- far:
				return near, nil
			default:
				near.fail(syscall.ECONNREFUSED)
				far.fail(syscall.ECONNREFUSED)
				return nil, syscall.ECONNREFUSED
			}
		}
	}
}

func (n *network) connect(from, to address) (near, far *conn) {
	near, far = &conn{n: n, local: from, remote: to}, &conn{n: n, local: to, remote: from}
	near.arrival.L, far.arrival.L = &near.mu, &far.mu
	near.peer, far.peer = far, near
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last += 2
	near.number, far.number = n.last-1, n.last
	n.conns[near], n.conns[far] = struct{}{}, struct{}{}
	near.stalled, far.stalled = n.cuts[[2]string{to.host(), from.host()}], n.cuts[[2]string{from.host(), to.host()}]
	return near, far
}

// delay of a packet that is sent now; n.mu is held.
func (n *network) delay(from, to string) time.Duration {
	most := 3 * beat
	if d := n.slow[[2]string{from, to}]; d > 0 {
		most = d
	}
	at := time.Now().Add(time.Duration(n.rng.Int64N(int64(most))))
	return time.Until(at.Truncate(beat).Add(beat))
}

// cut stops or lets through what one host sends to another.
func (n *network) cut(from, to string, on bool) {
	n.mu.Lock()
	n.cuts[[2]string{from, to}] = on
	var stalled []*conn
	for c := range n.conns {
		if c.remote.host() == from && c.local.host() == to {
			stalled = append(stalled, c)
		}
	}
	n.mu.Unlock()
	for _, c := range stalled {
		c.stall(on)
	}
}

func (n *network) slowDown(from, to string, most time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[[2]string{from, to}] = most
}

// vanish ends everything that a host has open, as the kernel does when a process is gone.
func (n *network) vanish(host string) {
	n.mu.Lock()
	var gone []*conn
	var ports []*listener
	for c := range n.conns {
		if c.local.host() == host {
			gone = append(gone, c)
		}
	}
	for _, l := range n.listeners {
		if l.at.host() == host {
			ports = append(ports, l)
		}
	}
	n.mu.Unlock()
	for _, l := range ports {
		_ = l.Close()
	}
	for _, c := range gone {
		_ = c.Close()
	}
}

// hangUp breaks every second connection of a host.
func (n *network) hangUp(host string, rng *rand.Rand) {
	n.mu.Lock()
	var some []*conn
	for c := range n.conns {
		if c.local.host() == host {
			some = append(some, c)
		}
	}
	n.mu.Unlock()
	slices.SortFunc(some, func(a, b *conn) int { return a.number - b.number })
	for _, c := range some {
		if rng.IntN(2) == 0 {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}

// conn is an end of a connection.
type conn struct {
	n             *network
	number        int
	local, remote address
	peer          *conn

	mu       sync.Mutex
	arrival  sync.Cond
	packets  []packet // on their way here, or unread
	stalled  bool     // nothing arrives
	ended    bool     // the other end closes behind the last packet
	err      error    // it is broken or closed
	latest   time.Time
	deadline time.Time
	timer    *time.Timer
}

type packet struct {
	at    time.Time
	bytes []byte // nil = the end
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.err != nil:
			return 0, c.err
		case !c.deadline.IsZero() && !time.Now().Before(c.deadline):
			return 0, os.ErrDeadlineExceeded
		}
		if len(c.packets) > 0 && !c.stalled && !time.Now().Before(c.packets[0].at) {
			p := &c.packets[0]
			if p.bytes == nil {
				return 0, io.EOF
			}
			n := copy(b, p.bytes)
			if p.bytes = p.bytes[n:]; len(p.bytes) == 0 {
				c.packets = c.packets[1:]
			}
			return n, nil
		}
		c.arrival.Wait()
	}
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	err := c.err
	c.mu.Unlock()
	if err != nil {
		return 0, err
	}
	if len(b) > 0 {
		c.peer.deliver(append([]byte(nil), b...))
	}
	return len(b), nil
}

// deliver puts a packet on its way to this end.
func (c *conn) deliver(b []byte) {
	c.n.mu.Lock()
	delay := c.n.delay(c.remote.host(), c.local.host())
	c.n.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.ended {
		return
	}
	at := time.Now().Add(delay)
	if at.Before(c.latest) {
		at = c.latest
	}
	c.latest, c.ended = at, b == nil
	c.packets = append(c.packets, packet{at, b})
	time.AfterFunc(time.Until(at), c.arrival.Broadcast)
	if c.stalled {
		c.doubt()
	}
}

// doubt has the connection break when it is stalled for long; c.mu is held.
func (c *conn) doubt() {
	time.AfterFunc(giveUp, func() {
		c.mu.Lock()
		lost := c.stalled && len(c.packets) > 0
		c.mu.Unlock()
		if lost {
			c.peer.fail(syscall.ETIMEDOUT)
			time.AfterFunc(forgotten, func() { c.fail(syscall.ECONNRESET) })
		}
	})
}

// stall stops or lets through what comes to this end.
func (c *conn) stall(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stalled = on; on {
		c.doubt()
	}
	c.arrival.Broadcast()
}

// fail breaks this end.
func (c *conn) fail(err error) {
	c.mu.Lock()
	first := c.err == nil
	if first {
		c.err, c.packets = err, nil
		c.arrival.Broadcast()
	}
	c.mu.Unlock()
	if first {
		c.n.mu.Lock()
		defer c.n.mu.Unlock()
		delete(c.n.conns, c)
	}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.fail(net.ErrClosed)
	c.peer.deliver(nil)
	return nil
}

// SetDeadline implements net.Conn. Writing never waits.
func (c *conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	if c.timer != nil {
		c.timer.Stop()
	}
	if !t.IsZero() {
		c.timer = time.AfterFunc(time.Until(t), c.arrival.Broadcast)
	}
	c.arrival.Broadcast()
	return nil
}
