package carrier

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writeBufferSize is how much output is collected for one write.
	writeBufferSize = 64 << 10
	// pongTimeout is how long a pong waits for a blocked write before it is dropped.
	pongTimeout = time.Second
)

var writeBuffers = sync.Pool{New: func() any { return new([writeBufferSize]byte) }}

// webSocketLink is the connection as the WebSocket library sees it. It collects the library's output, which for a client comes in pieces
// of 4 KiB, in a buffer that an idle connection does not keep. It also keeps the library from closing the connection below, which belongs
// to the caller, and from waiting for the peer's close frame.
type webSocketLink struct {
	net.Conn
	closing    atomic.Bool
	readFailed bool // a read of the connection below; belongs to the reading goroutine

	// writing is a lock that guards the fields below. It is a channel because it is held during writes: waiting for it needs a timeout,
	// and must not stop virtual time.
	writing  chan struct{}
	buffer   *[writeBufferSize]byte // nil = not corked
	buffered int
	vector   net.Buffers // of the current write, in parts; here to avoid an allocation
	parts    [2][]byte
	err      error // sticky, because a part of a frame may have been written
}

func newWebSocketLink(nc net.Conn) *webSocketLink {
	return &webSocketLink{Conn: nc, writing: make(chan struct{}, 1)}
}

func (l *webSocketLink) lock()   { l.writing <- struct{}{} }
func (l *webSocketLink) unlock() { <-l.writing }

func (l *webSocketLink) Read(p []byte) (int, error) {
	if l.closing.Load() {
		return 0, net.ErrClosed
	}
	n, err := l.Conn.Read(p)
	if l.readFailed = err != nil; l.readFailed && l.closing.Load() {
		err = net.ErrClosed // not the timeout that interrupted the read
	}
	return n, err
}

// cork buffers small writes until flush.
func (l *webSocketLink) cork() error {
	if l.closing.Load() {
		return net.ErrClosed
	}
	l.lock()
	defer l.unlock()
	if l.buffer == nil {
		l.buffer = writeBuffers.Get().(*[writeBufferSize]byte)
	}
	return l.err
}

// flush writes what is buffered and releases the buffer.
func (l *webSocketLink) flush() error {
	l.lock()
	defer l.unlock()
	if l.buffer != nil {
		l.writeThrough(nil)
		writeBuffers.Put(l.buffer)
		l.buffer = nil
	}
	return l.err
}

func (l *webSocketLink) Write(p []byte) (int, error) {
	l.lock()
	defer l.unlock()
	if l.buffer != nil && len(p) <= len(l.buffer)-l.buffered {
		l.buffered += copy(l.buffer[l.buffered:], p)
	} else {
		l.writeThrough(p)
	}
	if l.err != nil {
		return 0, l.err
	}
	return len(p), nil
}

// writeThrough writes the buffered bytes and p, with one system call if the connection allows it. The caller holds the lock.
func (l *webSocketLink) writeThrough(p []byte) {
	l.vector = l.parts[:0]
	if l.buffered > 0 {
		l.vector = append(l.vector, l.buffer[:l.buffered])
	}
	if len(p) > 0 {
		l.vector = append(l.vector, p)
	}
	if l.err == nil {
		_, l.err = l.vector.WriteTo(l.Conn)
	}
	l.buffered, l.parts = 0, [2][]byte{}
}

// allowPong decides whether a ping is answered. The library ends the connection if a pong is blocked for five seconds, which a large
// write to a slow peer can cause, so that pong is dropped instead.
func (l *webSocketLink) allowPong(context.Context, []byte) bool {
	select {
	case l.writing <- struct{}{}:
		l.unlock()
		return true
	case <-time.After(pongTimeout):
		return false
	}
}

// setWriteDeadline sets the deadline of the connection below, but does not extend that of beginClose.
func (l *webSocketLink) setWriteDeadline(t time.Time) {
	_ = l.SetWriteDeadline(t) // fails only if the next write does
	if l.closing.Load() {
		_ = l.SetWriteDeadline(time.Now().Add(closeTimeout))
	}
}

// beginClose ends reading, and gives pending output and the close frame closeTimeout. It reports whether this is the first call.
func (l *webSocketLink) beginClose() bool {
	if l.closing.Swap(true) {
		return false
	}
	// These fail only if the connection is broken, and then so does the close frame.
	_ = l.SetReadDeadline(time.Now())
	_ = l.SetWriteDeadline(time.Now().Add(closeTimeout))
	_ = l.flush()
	return true
}

// Close interrupts the library's reads and writes, and leaves the connection below open.
func (l *webSocketLink) Close() error { return l.SetDeadline(time.Now()) }
