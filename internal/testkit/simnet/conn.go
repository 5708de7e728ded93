package simnet

import (
	"cmp"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// windowProbe is how often a blocked writer checks its deadline.
const windowProbe = 50 * time.Millisecond

// Conn is one end of a connection. It implements net.Conn.
type Conn struct {
	n             *Network
	local, remote address
	inbound       path
	dialed        path // from the host that has opened the connection
	peer          *Conn
	writing       chan struct{} // a lock that keeps writes whole, and whose waiters let virtual time advance
	writable      chan struct{} // wakes a blocked writer

	// Faults of this connection alone, under Network.mu.
	severed bool
	lag     time.Duration // of the packets to this end

	mu            sync.Mutex
	arrival       sync.Cond
	packets       []packet  // in transit to this end, or unread
	unread        int       // bytes in packets
	window        int       // the peer's writes block while more is unread; 0 = unlimited
	latest        time.Time // arrival of the last packet
	cut, frozen   bool      // nothing arrives
	ended         bool      // the peer has closed, and the last packet says so
	err           error     // this end is broken or closed
	dropped       bool      // since then, bytes that the peer has sent are gone without an acknowledgement
	readDeadline  time.Time
	writeDeadline time.Time
	timer         *time.Timer // of readDeadline

	unacknowledged *time.Timer // runs from the first write during a cut of the inbound path
}

type packet struct {
	at    time.Time
	bytes []byte // nil = end of the stream
}

func newPair(n *Network, from, to address) (near, far *Conn) {
	near = &Conn{n: n, local: from, remote: to, inbound: path{to.host(), from.host()}}
	far = &Conn{n: n, local: to, remote: from, inbound: path{from.host(), to.host()}}
	for _, c := range []*Conn{near, far} {
		c.arrival.L, c.dialed, c.writing, c.writable = &c.mu, far.inbound, make(chan struct{}, 1), make(chan struct{}, 1)
	}
	near.peer, far.peer = far, near
	return near, far
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// LimitWindow blocks the peer's writes while this end has more than so many unread bytes.
func (c *Conn) LimitWindow(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.window = bytes
}

// Cut drops all further packets of this connection, in both directions.
func (c *Conn) Cut() {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	for _, end := range []*Conn{c, c.peer} {
		end.severed = true
		c.n.applyFaults(end)
	}
}

// Delay adds to the transit time of what this end writes from now on.
func (c *Conn) Delay(d time.Duration) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.peer.lag = d.Truncate(Tick)
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.err != nil:
			return 0, c.err
		case expired(c.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(c.packets) == 0 || c.cut || c.frozen || time.Now().Before(c.packets[0].at):
			c.arrival.Wait()
			continue
		}
		p := &c.packets[0]
		if p.bytes == nil {
			return 0, io.EOF
		}
		n := copy(b, p.bytes)
		if p.bytes, c.unread = p.bytes[n:], c.unread-n; len(p.bytes) == 0 {
			c.packets = c.packets[1:]
		}
		c.peer.wakeWriter()
		return n, nil
	}
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	if limit := c.n.capacity(c.peer.inbound); limit != (Capacity{}) {
		return c.writeSegments(b, limit.Window)
	}
	return c.writePacket(b, 0)
}

func (c *Conn) writePacket(b []byte, pathWindow int) (int, error) {
	for {
		c.mu.Lock()
		err, deadline := c.err, c.writeDeadline
		c.mu.Unlock()
		switch {
		case err != nil:
			return 0, err
		case !c.peer.windowFull(pathWindow):
			if len(b) > 0 {
				c.peer.deliver(slices.Clone(b))
				c.expectAcknowledgement()
			}
			return len(b), nil
		case expired(deadline):
			return 0, os.ErrDeadlineExceeded
		}
		select {
		case <-c.writable:
		case <-time.After(windowProbe):
		}
	}
}

// expectAcknowledgement breaks the connection if the way back stays cut, even though the written bytes have arrived.
func (c *Conn) expectAcknowledgement() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut && c.unacknowledged == nil {
		c.unacknowledged = time.AfterFunc(userTimeout, c.timeOut)
	}
}

func (c *Conn) timeOut() {
	c.fail(syscall.ETIMEDOUT)
	time.AfterFunc(keepAlive, func() { c.peer.fail(syscall.ECONNRESET) })
}

func (c *Conn) wakeWriter() {
	select {
	case c.writable <- struct{}{}:
	default:
	}
}

func (c *Conn) windowFull(pathWindow int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	window := cmp.Or(c.window, pathWindow)
	return window > 0 && c.unread > window
}

// deliver puts a packet in transit to this end.
func (c *Conn) deliver(b []byte) {
	c.n.mu.Lock()
	at := time.Now().Add(c.n.transmit(c.inbound, len(b)) + c.n.delay(c.inbound) + c.lag)
	c.n.mu.Unlock()
	c.deliverAt(b, at)
}

// deliverAt adds a packet that arrives at a time, but not before the previous one. On the real clock both times may have passed.
func (c *Conn) deliverAt(b []byte, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut && (c.err == nil || b != nil) {
		time.AfterFunc(userTimeout, c.breakIfUndelivered)
	}
	if c.err != nil || c.ended {
		c.dropped = c.dropped || b != nil
		return
	}
	if at.After(c.latest) {
		c.latest = at
		time.AfterFunc(time.Until(at), c.wake)
	} else if expired(c.latest) { // the timer of the previous packet may have fired already
		c.arrival.Broadcast()
	}
	c.packets, c.unread, c.ended = append(c.packets, packet{c.latest, b}), c.unread+len(b), b == nil
}

func (c *Conn) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrival.Broadcast()
}

func (c *Conn) breakIfUndelivered() {
	c.mu.Lock()
	lost := c.cut && (len(c.packets) > 0 || c.dropped)
	c.mu.Unlock()
	if lost {
		c.peer.timeOut()
	}
}

func (c *Conn) setFaults(cut, frozen bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut, c.frozen = cut, frozen; cut {
		time.AfterFunc(userTimeout, c.breakIfUndelivered)
	} else if c.unacknowledged != nil {
		c.unacknowledged.Stop()
		c.unacknowledged = nil
	}
	c.arrival.Broadcast()
}

// fail breaks this end.
func (c *Conn) fail(err error) { c.n.fail(err, c) }

// fail breaks connection ends at the same instant: a goroutine that sees one fail can no longer write to another.
func (n *Network) fail(err error, ends ...*Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range ends {
		c.mu.Lock()
	}
	for _, c := range ends {
		if c.err == nil {
			c.err = err
			c.dropped = len(c.packets) > 0
			c.packets = nil
			c.unread = 0
			c.arrival.Broadcast()
			c.wakeWriter()
			n.conns = slices.DeleteFunc(n.conns, func(other *Conn) bool { return other == c })
		}
		c.mu.Unlock()
	}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.fail(net.ErrClosed)
	c.peer.deliver(nil)
	return nil
}

// CloseWrite ends the stream to the peer, which can still write.
func (c *Conn) CloseWrite() { c.peer.deliver(nil) }

// Unread returns how many bytes have arrived that have not been read.
func (c *Conn) Unread() (bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut || c.frozen {
		return 0
	}
	now := time.Now()
	for _, p := range c.packets {
		if now.Before(p.at) {
			break
		}
		bytes += len(p.bytes)
	}
	return bytes
}

// PeerClosed reports whether the end of the peer's stream has arrived, even if bytes before it are unread, or this end is broken.
func (c *Conn) PeerClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil || c.ended && !c.cut && !c.frozen && expired(c.latest)
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readDeadline = t; c.timer != nil {
		c.timer.Stop()
	}
	if !t.IsZero() {
		c.timer = time.AfterFunc(time.Until(t), c.wake)
	}
	c.arrival.Broadcast()
	return nil
}
