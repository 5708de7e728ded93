package tcp

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/wire"
)

const (
	smallBody = gateway.SmallBody
	// readBuffer holds what is read beside a header: the small rest of most
	// requests, and what follows a frame.
	readBuffer = 1024 - wire.HeaderSize
	// firstStep is what a body gets at once, or as much as an earlier body of the
	// connection had; then four times what has arrived. Where many bodies are being
	// read it begins with smallBody.
	firstStep = 1 << 20
	// unboundBody is the largest body that is read before the login.
	unboundBody = 64 << 10
	// lastWords is how long a client may continue writing after it was told that the node is stopping.
	lastWords = 250 * time.Millisecond
	// slowBody is the rate, in bytes per second, below which a body is given up.
	slowBody = 64 << 10
)

var (
	errMalformed = errors.New("malformed frame")
	errTooLarge  = errors.New("frame exceeds the size limit")
	errStopping  = errors.New("the node is shutting down")
	errPanic     = errors.New("panic")
)

// conn is one connection.
type conn struct {
	g  *Gateway
	nc net.Conn
	h  gateway.Conn
	// streams is nc if that has a stream per request, else nil.
	streams carrier.Streams
	// switched is set if a Kafka listener has admitted the connection.
	switched bool

	out outbox

	// The requests in flight: passed to the broker, or answered and not yet written.
	mu       sync.Mutex
	requests int
	bytes    int
	cohort   uint32 // of new requests; see tickStuck
	earlier  int    // the requests of the previous cohort
	stuck    gateway.StuckCounter
	crash    crashState
	waiting  bool          // the reader is blocked at a limit
	room     chan struct{} // capacity 1
	gone     chan struct{} // closed by abort
	aborted  atomic.Bool
	draining atomic.Bool
	ended    atomic.Bool // the client has stopped writing

	settled chan struct{} // closed when the connection has answered its last request, or has given up
	notice  time.Duration // how long the client has to hear of its dismissal. Guarded by g.mu

	// Times are ns since the gateway's epoch; the janitor reads them.
	idleUntil atomic.Int64 // when the next frame has to begin, unless the client has logged in
	readUntil atomic.Int64 // when the frame being read has to be complete; 0 = none is

	in     receiver
	header gateway.Header
	head   [wire.HeaderSize]byte
	have   int // of head, when the reader was interrupted
	// Unread bytes: those of ahead first, then those of buf.
	ahead      *gateway.Buffer // memory for a body like the one before, see readHeader; nil = none
	from, upTo int             // of ahead
	buf        [readBuffer]byte
	start, end int // of buf
	proven     int // size of the largest body that came whole
	expect     int // size of the last body, when a buffer for it may be taken before its header is known

	share   gateway.BodyShare // of the body being read
	backlog gateway.Backlog
	age     time.Duration // of the frame being handled
	touched int64         // when that frame had been read and admitted; see Gateway.now

	corked    bool // replies wait for Handle to return
	dismissed bool // nothing is served any more
	cutOff    int  // bytes of a body that had not come when the node began to stop
}

// crashState records two events that come in either order. After both, the connection has returned all its bytes to the request budget: the
// request that has panicked is never answered, and its size is unknown.
type crashState uint8

const (
	requestPanicked crashState = 1 << iota
	readerEnded
	budgetReturned = requestPanicked | readerEnded
)

func (c *conn) record(event crashState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.crash
	if c.crash |= event; c.crash == budgetReturned && before != budgetReturned {
		c.g.cfg.Memory[memory.Requests].Give(int64(c.bytes))
	}
}

// Reply implements gateway.Sink.
func (c *conn) Reply(r *gateway.Reply) {
	if r.MayBlock() {
		c.out.direct(r)
	} else {
		c.out.put(r)
	}
}

// Cork implements gateway.Sink.
func (c *conn) Cork(on bool) {
	if c.corked == on {
		return
	}
	if c.corked = on; on {
		c.out.cork()
	} else {
		c.out.uncork()
	}
}

// clientLeft may be called from any goroutine, also while the reader waits for something else than the socket.
func (c *conn) clientLeft() bool { return c.ended.Load() || socket.PeerClosed(c.nc) }

// busy reports whether a request is in flight.
func (c *conn) busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests > 0
}

// abort ends the connection from any goroutine without waiting.
func (c *conn) abort() {
	if c.aborted.CompareAndSwap(false, true) {
		close(c.gone)
		// Unblocks the reader and the writer. An error would only say that it is closed.
		_ = lowest(c.nc).Close()
	}
}

// lowest is the connection below TLS and WebSocket. Closing it never waits, whereas TLS first writes an alert.
func lowest(nc net.Conn) net.Conn {
	for {
		layer, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return nc
		}
		nc = layer.NetConn()
	}
}

func (c *conn) signalRoom() {
	select {
	case c.room <- struct{}{}:
	default:
	}
}

// admit charges a request to the limits of the connection and the node, and waits until it fits. A small request on an otherwise idle
// connection never waits for the node's limit, so that heartbeats and reads continue. After an error the connection must be closed.
func (c *conn) admit(size int) error {
	lim := &c.g.cfg
	work := &lim.Memory[memory.Requests]
	for {
		c.mu.Lock()
		if c.requests == 0 || c.requests < lim.MaxRequests && c.bytes+size <= lim.MaxRequestBytes {
			c.header.Cohort = c.cohort
			c.requests++
			c.bytes += size
			alone := c.requests == 1
			c.mu.Unlock()
			if alone && size <= smallBody {
				work.Add(int64(size))
			} else if !work.TakeWhenFree(int64(size), c.gone) {
				c.mu.Lock()
				c.bytes -= size // the budget was not charged
				c.mu.Unlock()
				return net.ErrClosed
			}
			return nil
		}
		c.waiting = true
		c.mu.Unlock()
		select {
		case <-c.room:
		case <-c.gone:
			return net.ErrClosed
		}
	}
}

// answered counts a request out: its reply was written or dropped.
func (c *conn) answered(r *gateway.Reply) {
	if r.Unsolicited() {
		return
	}
	if r.Last() { // first: once no request is left, dismiss sets its own deadline
		c.drain()
	}
	c.mu.Lock()
	c.requests--
	if r.Cohort() != c.cohort {
		c.earlier--
	}
	c.bytes -= r.Cost()
	if c.crash != budgetReturned {
		c.g.cfg.Memory[memory.Requests].Give(int64(r.Cost()))
	}
	wake := c.waiting || c.draining.Load() && c.requests == 0
	c.waiting = false
	c.mu.Unlock()
	if wake {
		c.signalRoom()
	}
}

// drain makes the reader end the connection once it has answered what it has read. It may be called from any goroutine.
func (c *conn) drain() {
	c.draining.Store(true)
	// Wakes a reader that waits for the next frame. What it is in the middle of is dropped.
	_ = c.nc.SetReadDeadline(time.Now())
}

// stop drains the connection, and sets the notice for its client. It requires g.mu.
func (c *conn) stop(notice time.Duration) {
	c.notice = notice
	c.drain()
}

// serve is the reader. It owns the connection's end.
func (c *conn) serve() {
	defer c.g.wg.Done()
	err := c.recovered()
	c.ended.Store(!errors.Is(err, errStopping))
	if errors.Is(err, errMalformed) || errors.Is(err, errTooLarge) {
		c.g.stats.Malformed.Add(1)
		c.g.cfg.Logger.Debug("connection closed", "remote", c.nc.RemoteAddr().String(), "error", err)
	}
	if errors.Is(err, errPanic) { // whose request will never be answered
		close(c.settled)
		c.h.Close()
	} else {
		c.finish(errors.Is(err, errStopping))
	}
	_ = c.nc.Close() // with the closing alert of TLS, unless the connection was aborted
	c.abort()
	c.out.close()
	c.record(readerEnded)
	c.g.forget(c)
}

// finish answers what the client is owed, since it may still read, and ends its session. That precedes the wait for a dismissed client to
// leave: its group need not wait, and this node may soon be unable to commit.
func (c *conn) finish(stopping bool) {
	c.h.Drain()
	var eviction *gateway.Reply
	if c.settle() && stopping {
		eviction = c.h.Dismiss()
	}
	if c.h.Multiplexed() { // its session outlives the connection, so it can repeat any request
		c.g.mu.Lock()
		c.notice = lastWords
		c.g.mu.Unlock()
	}
	c.h.Close()
	if eviction != nil {
		c.dismiss(eviction)
	}
	if l, ok := c.nc.(interface{ Leave() }); ok {
		l.Leave()
	}
}

// recovered runs the loop; a panic is a bug of ours that must not end the node.
func (c *conn) recovered() (err error) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p)
			err = errPanic
		}
	}()
	if h, ok := c.h.(interface{ AdmitAddress() error }); ok && !c.switched {
		if err := h.AdmitAddress(); err != nil {
			return err
		}
	}
	if err := c.handshake(); err != nil {
		return err
	}
	for {
		if err := c.next(); err != nil {
			return err
		}
	}
}

// panicked reports a recovered panic with the calling goroutine's stack, and closes the connection.
func (c *conn) panicked(value any) {
	c.g.stats.Panics.Add(1)
	c.g.cfg.Logger.Error("panic while serving a request", "remote", c.nc.RemoteAddr().String(), "panic", fmt.Sprint(value), "stack",
		string(debug.Stack()))
	c.record(requestPanicked)
	c.abort()
}

// handshake does what a transport wants before the first frame, in the time that a header has.
func (c *conn) handshake() error {
	h, ok := c.nc.(interface{ Handshake() error })
	if !ok {
		return nil
	}
	c.readUntil.Store(c.g.now() + int64(c.g.cfg.HeaderTimeout))
	err := h.Handshake()
	c.awaitFirstFrame()
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return err
}

// answerForeign writes what Config.Foreign has to say to a header that is not a frame's.
func (c *conn) answerForeign(header []byte) {
	if c.g.cfg.Foreign == nil || c.switched {
		return
	}
	if answer := c.g.cfg.Foreign(header); answer != nil && c.nc.SetWriteDeadline(time.Now().Add(lastWords)) == nil {
		_, _ = c.nc.Write(answer) // the connection is closed next
	}
}

// dismiss tells the client to go to another node, once before it asks, and again whatever it asks. It hears that only when it could write
// its request, so the connection stays open until it leaves. On a closed one, Iggy's clients report a send as failed.
func (c *conn) dismiss(eviction *gateway.Reply) {
	c.touch() // the connection now counts as not logged in
	c.out.direct(eviction)
	c.dismissed = true
	c.g.mu.Lock() // stop holds it while it sets its own deadline
	_ = c.nc.SetReadDeadline(time.Now().Add(max(c.notice, lastWords)))
	c.g.mu.Unlock()
	for err := c.discard(c.cutOff); err == nil; {
		err = c.next()
	}
}

// settle waits until all requests in flight are answered and written, and reports whether they are.
func (c *conn) settle() bool {
	defer close(c.settled)
	c.draining.Store(true)
	deadline := time.NewTimer(c.g.cfg.DrainTimeout)
	defer deadline.Stop()
	for {
		c.mu.Lock()
		n := c.requests
		c.mu.Unlock()
		if n == 0 {
			return true
		}
		select {
		case <-c.room:
		case <-c.gone:
			return false
		case <-deadline.C:
			return false
		}
	}
}

// next reads one frame and hands it over.
func (c *conn) next() error {
	if err := c.readHeader(); err != nil {
		return err
	}
	h := &c.header
	head := c.head[:]
	size, err := wire.FrameSize(head)
	if err != nil {
		c.answerForeign(head)
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	if uint64(size) > uint64(c.g.cfg.MaxFrame) {
		return fmt.Errorf("%w: %d bytes", errTooLarge, size)
	}
	if err := h.Decode(head); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	if c.streams != nil {
		h.Stream = c.streams.Current()
	}
	n := int(size) - wire.HeaderSize
	c.age = c.backlog.Begin(time.Now())
	c.g.stats.Frames.Add(1)
	c.g.stats.BytesIn.Add(uint64(size))

	if c.dismissed {
		if err := c.discard(n); err != nil {
			return err
		}
		c.out.direct(c.h.Dismiss())
		return nil
	}
	if n > unboundBody && !c.h.Bound() {
		if err := c.discard(n); err != nil {
			return err
		}
		c.touch()
		if err := c.admit(int(size)); err != nil {
			return err
		}
		c.out.direct(c.h.Refuse(h))
		return nil
	}
	var body *gateway.Buffer
	if n > 0 {
		if body, err = c.readBody(n); err != nil {
			return err
		}
	}
	c.readUntil.Store(0)
	err = c.admit(int(size))
	c.touch()                               // only now, or a wait for memory would use up the request's deadline
	c.g.cfg.Limits.Bodies.Release(&c.share) // it counts as work now
	if err != nil {
		body.Release()
		return err
	}
	r := c.h.Handle(h, body)
	if c.streams != nil {
		c.streams.Multiplex(c.h.Multiplexed())
	}
	if c.corked {
		c.corked = false
		c.out.flush()
	}
	if r != nil {
		c.out.direct(r)
	}
	c.backlog.End(time.Now(), int(size), func() int { return c.unread() + socket.Unread(c.nc) })
	return nil
}

// awaitFirstFrame starts the time in which a new connection has to send something.
func (c *conn) awaitFirstFrame() {
	c.allowSilence(c.g.now(), min(c.g.cfg.HeaderTimeout, c.g.cfg.UnboundIdle))
}

// touch records that a frame was read.
func (c *conn) touch() {
	c.touched = c.g.now()
	c.allowSilence(c.touched, c.g.cfg.UnboundIdle)
}

// allowSilence sets how long a client that has not logged in may wait before its next frame.
func (c *conn) allowSilence(now int64, d time.Duration) {
	c.idleUntil.Store(now + int64(d))
	c.readUntil.Store(0)
}

// readHeader fills head. There is no deadline before its first byte, and a short one after it. If a client sends frames of equal size, each
// is read with one system call, directly into the body's buffer. To allow that, a buffer of the previous body's size is allocated as soon
// as there is data to read.
func (c *conn) readHeader() error {
	have := c.have + c.take(c.head[c.have:])
	c.have = 0
	for have < wire.HeaderSize {
		if c.draining.Load() && !c.dismissed {
			c.have = have
			return errStopping
		}
		if have > 0 && c.readUntil.Load() == 0 {
			c.readUntil.Store(c.g.now() + int64(c.g.cfg.HeaderTimeout))
		}
		n, err := c.fill(have)
		have += n
		if err != nil && have < wire.HeaderSize {
			if c.draining.Load() {
				c.have = have
				return errStopping
			}
			if errors.Is(err, io.EOF) && have > 0 {
				return fmt.Errorf("%w: truncated header", errMalformed)
			}
			return err
		}
	}
	return nil
}

// fill reads into head[have:], and what comes behind into ahead and buf, which
// are empty. It returns what it added to head.
func (c *conn) fill(have int) (int, error) {
	c.start, c.end = 0, 0
	if !c.in.direct {
		n, err := c.nc.Read(c.buf[:])
		c.end = n
		return c.take(c.head[have:]), err
	}
	n, ahead, err := c.in.readAhead(c.head[have:], c.expect, c.buf[:], have > 0)
	added := min(n, wire.HeaderSize-have)
	n -= added
	if ahead != nil {
		c.ahead, c.from, c.upTo = ahead, 0, min(n, len(ahead.B))
		n -= c.upTo
		if c.upTo == 0 {
			c.drop()
		}
	}
	c.end = n
	return added, err
}

// drop gives the memory of ahead back.
func (c *conn) drop() {
	c.ahead.Release()
	c.ahead, c.from, c.upTo = nil, 0, 0
}

// unread is the number of bytes that were read and not taken.
func (c *conn) unread() int { return c.upTo - c.from + c.end - c.start }

// take moves unread bytes to dst.
func (c *conn) take(dst []byte) int {
	n := 0
	if c.ahead != nil {
		n = copy(dst, c.ahead.B[c.from:c.upTo])
		if c.from += n; c.from == c.upTo {
			c.drop()
		}
	}
	m := copy(dst[n:], c.buf[c.start:c.end])
	c.start += m
	return n + m
}

// limitBody sets the deadline of a body: it may pause, and must then arrive at the rate slowBody. Its announced size does not extend the
// deadline.
func (c *conn) limitBody(began int64, have int) {
	c.readUntil.Store(began + int64(c.g.cfg.BodyTimeout) + int64(have/slowBody)*int64(time.Second))
}

// readBody reads n bytes into pooled memory that grows as they arrive. The share of
// a body that came whole is released by the caller.
func (c *conn) readBody(n int) (*gateway.Buffer, error) {
	c.expect = 0
	if n > readBuffer && n <= smallBody {
		c.expect = n
	}
	s := &c.share
	b, have := c.begun(n, c.g.cfg.Limits.Bodies.Begin(s, min(n, max(firstStep, c.proven))))
	if have == n {
		return b, nil
	}
	began := c.g.now()
	var err error
	for {
		for c.limitBody(began, have); have < len(b.B) && err == nil; c.limitBody(began, have) {
			var m int
			m, err = c.in.read(b.B[have:])
			have += m
		}
		if err != nil || have == n {
			break
		}
		size := min(n, 4*have)
		waits := c.g.now()
		c.readUntil.Store(0)
		if !c.g.cfg.Limits.Bodies.Grow(s, size, c.gone) {
			err = net.ErrClosed
			break
		}
		began += c.g.now() - waits
		grown := gateway.GetBuffer(size)
		copy(grown.B, b.B[:have])
		b.Release()
		b = grown
	}
	if err == nil || have == n {
		c.proven = max(c.proven, n)
		return b, nil
	}
	c.g.cfg.Limits.Bodies.Release(s)
	b.Release()
	if c.draining.Load() {
		c.cutOff = n - have
		return nil, errStopping
	}
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: truncated body", errMalformed)
	}
	return nil, err
}

// begun returns memory for the first bytes of a body of n, or for all of it, and
// how much of it has been read already.
func (c *conn) begun(n, first int) (b *gateway.Buffer, have int) {
	if b = c.ahead; b != nil && c.from == 0 && c.upTo <= n && n <= cap(b.B) {
		have = c.upTo
		c.ahead, c.from, c.upTo = nil, 0, 0
		b.B = b.B[:n]
	} else {
		b = gateway.GetBuffer(first)
	}
	return b, have + c.take(b.B[have:])
}

// discard reads n bytes away.
func (c *conn) discard(n int) error {
	c.expect = 0
	began := c.g.now()
	for had := 0; n > 0; {
		c.limitBody(began, had)
		if c.unread() > 0 {
			m := c.take(c.head[:min(n, len(c.head))])
			n, had = n-m, had+m
			continue
		}
		m, err := c.in.read(c.buf[:min(n, len(c.buf))])
		n, had = n-m, had+m
		if err != nil {
			return err
		}
	}
	return nil
}
