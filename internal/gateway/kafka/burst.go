package kafka

import (
	"crypto/tls"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/node/store"
)

const (
	// maxBurstBytes limits the requests of a burst. Larger writes are hardly cheaper per byte, and a producer whose requests are all
	// answered at once has none in transit meanwhile.
	maxBurstBytes = 320 << 10
	// maxBurstDelay ends a burst whose reader has to wait, for example for memory, a quota or the catalog.
	maxBurstDelay = 2 * time.Millisecond
	// maxReadAheadRequest is the size up to which copying a request costs less than the system calls that read it alone.
	maxReadAheadRequest = 32 << 10
)

// burst is a run of Produce requests that have already arrived when their predecessor has been started. Their batches are written together,
// and so are the responses that are known by then. A burst never waits for more requests.
//
// The reader owns it. While the timer is armed, the timer owns held and the right to dispatch exchanges, and the reader only submits.
type burst struct {
	batches store.Burst
	held    []exchange // started, and not yet dispatched

	// useful says that the last batch had no followers. With them, the shard runs beside the reader and batches by itself.
	useful   bool
	bytes    int64     // of its requests; 0 = no burst is open
	deadline time.Time // see maxBurstDelay
	timer    *time.Timer
	expired  chan struct{} // receives when the timer has ended the burst
}

// readAheadOf precedes the reading of a request's body. After a Produce request, more of its size are likely to have arrived.
func (c *conn) readAheadOf(key kmsg.Key, size int64) {
	if key == kmsg.Produce && size <= maxReadAheadRequest {
		c.socket.ReadAhead(&c.g.readAhead)
	} else {
		c.socket.ReadAhead(nil)
	}
}

func (c *conn) buffered() int64 { return int64(c.in.Buffered() + c.socket.Buffered()) }

// hasArrived reports whether n bytes can be read. With TLS it is an estimate, so reading them may still wait.
func (c *conn) hasArrived(n int64) bool {
	n -= c.buffered()
	return n <= 0 || int64(socket.Unread(c.nc)) >= n
}

// beginBurst precedes the start of a Produce request, and opens a burst if more has arrived.
func (c *conn) beginBurst(size int64) {
	b := &c.burst
	drained := size < int64(c.in.Size()) && c.buffered() == 0 // as of the last read, which saves a system call
	if !b.useful || b.bytes > 0 || size > maxBurstBytes/2 || drained || !c.hasArrived(prefixSize) {
		return
	}
	b.bytes, b.deadline = size, time.Now().Add(maxBurstDelay)
	b.batches.Begin()
	c.armBurstTimer()
}

// extendBurst precedes the reading of a request, and ends an open burst unless the request can join it.
func (c *conn) extendBurst(key kmsg.Key, size int64) {
	b := &c.burst
	if b.bytes == 0 {
		return
	}
	needed := lengthSize + size
	if _, secure := c.nc.(*tls.Conn); secure {
		needed -= socket.RecordSize // TLS holds the rest of the record that had the request's first bytes, and does not tell its size
	}
	if b.bytes += size; key != kmsg.Produce || b.bytes > maxBurstBytes || !c.hasArrived(needed) {
		c.endBurst()
	}
}

func (c *conn) armBurstTimer() {
	b := &c.burst
	if b.timer != nil {
		b.timer.Reset(time.Until(b.deadline))
		return
	}
	b.expired = make(chan struct{}, 1)
	b.timer = time.AfterFunc(time.Until(b.deadline), func() {
		c.dispatchBurst()
		b.expired <- struct{}{}
	})
}

// reclaimBurst takes the burst back from the timer, and reports whether it is still open.
func (c *conn) reclaimBurst() bool {
	b := &c.burst
	if b.bytes > 0 && !b.timer.Stop() {
		<-b.expired
		b.bytes = 0
	}
	return b.bytes > 0
}

// enqueue takes a request that has been started, and dispatches it unless its burst may continue.
func (c *conn) enqueue(x exchange) {
	b := &c.burst
	open := c.reclaimBurst()
	b.held = append(b.held, x)
	if open && len(b.held) < maxPipelined && c.hasArrived(prefixSize) {
		c.armBurstTimer()
		return
	}
	b.bytes = 0
	c.dispatchBurst()
}

// endBurst dispatches what is held.
func (c *conn) endBurst() {
	c.reclaimBurst()
	c.burst.bytes = 0
	c.dispatchBurst()
}

// dispatchBurst passes the held requests to the writer. While the writer is idle and the results are known, as is usual in a group with one
// voter, it responds itself, which saves a wake-up. That is safe because nothing else increments queued.
func (c *conn) dispatchBurst() {
	b := &c.burst
	b.batches.End()
	known := 0
	for known < len(b.held) && c.queued.Load() == 0 && b.held[known].produce.finished() {
		known++
	}
	for i, x := range b.held[:known] {
		c.answer(x, i < known-1)
	}
	for _, x := range b.held[known:] {
		if x.produce != nil && x.produce.forwarded {
			c.widenQueue()
		}
		c.queued.Add(1)
		c.queue <- x
	}
	clear(b.held)
	b.held = b.held[:0]
}
