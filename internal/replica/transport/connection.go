package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/replica"
)

const (
	// keepAliveEvery is how often a data connection is written to. TCP's own keepalive must never start: with a user timeout, one lost
	// probe would end the link.
	keepAliveEvery = 5 * time.Second
	// keepAliveShard addresses that control frame to a shard that no node has, so that every release ignores it.
	keepAliveShard = math.MaxUint16
	// maxControlBytes bounds the queued frames other than calls and appends. They must have no gaps, so more of them end the link.
	maxControlBytes = 32 << 20
)

var errNotReading = errors.New("the peer does not read its control frames")

// connection is the dialer's end of one TCP connection of a link.
type connection struct {
	t    *Transport
	node uint64
	conn net.Conn
	fail context.CancelCauseFunc // ends the whole link
	wake chan struct{}           // capacity 1: something is queued

	mu        sync.Mutex
	closed    bool
	filling   *queue
	callBytes int // in filling
	appends   appendQueue
	large     largeFrames                    // calls, which get their numbers when they are released
	calls     map[uint64]func([]byte, error) // without an answer
	lastCall  uint64
	written   uint64 // calls up to here were handed to the kernel, or may have been
}

func (c *connection) queued() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.filling.bytes+c.large.bytes) + c.appends.bytes
}

func (c *connection) hasEntries(group replica.GroupID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.appends.hasEntries(group)
}

// sendAppends queues the appends among the messages, and returns the groups whose appends were dropped.
func (c *connection) sendAppends(messages []replica.Message) (dropped []replica.GroupID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range messages {
		if m.Raft.GetType() == raftpb.MsgApp && !slices.Contains(dropped, m.Group) && !c.appends.put(m, c.t.queueBytes.Load()) {
			c.t.cfg.Memory[memory.Links].Refuse()
			dropped = append(dropped, m.Group)
		}
	}
	c.signal()
	return dropped
}

// sendOthers queues the messages that are not appends.
func (c *connection) sendOthers(messages []replica.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range messages {
		if m.Raft.GetType() == raftpb.MsgApp {
			continue
		}
		if err := c.filling.appendMessage(m.Group, m.Raft); err != nil {
			c.t.cfg.Logger.Error("peer link: message dropped", "node", c.node, "group", m.Group.String(), "error", err)
		}
	}
	c.signal()
}

func (c *connection) control(kind uint8, shard uint16, body []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := c.filling
	q.take(header{length: uint32(len(body)), kind: frameControl, flags: kind, shard: shard}.append(q.room(frameHeader)))
	q.take(append(q.room(len(body)), body...))
	c.signal()
	return !c.closed
}

// call queues a call. Later ones may overtake it if it is large.
func (c *connection) call(pieces [][]byte, large bool, done func([]byte, error)) {
	c.mu.Lock()
	ahead := c.filling.bytes
	if large {
		ahead += c.large.bytes
	}
	full := int64(ahead) >= c.t.queueBytes.Load()
	if c.closed || full {
		c.mu.Unlock()
		if full {
			c.t.cfg.Memory[memory.Links].Refuse()
		}
		done(nil, fmt.Errorf("%w: the link to node %d is down or full", ErrNotSent, c.node))
		return
	}
	if large {
		held := slices.Clone(pieces)
		c.large.put(totalLength(held), func() { c.queueCall(held, done) })
	} else {
		c.queueCall(pieces, done)
	}
	c.signal()
	c.mu.Unlock()
}

// queueCall requires c.mu.
func (c *connection) queueCall(pieces [][]byte, done func([]byte, error)) {
	length := totalLength(pieces)
	c.lastCall++
	c.calls[c.lastCall] = done
	q := c.filling
	q.take(header{length: uint32(length), kind: frameCall, group: c.lastCall}.append(q.room(frameHeader)))
	for _, piece := range pieces {
		q.piece(piece)
	}
	c.callBytes += frameHeader + length
}

// signal wakes the writer if anything is queued. It requires c.mu.
func (c *connection) signal() {
	if c.filling.bytes-c.callBytes > maxControlBytes {
		c.fail(errNotReading)
	}
	if c.filling.bytes > 0 || c.appends.bytes > 0 || c.large.bytes > 0 {
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// write sends what is queued until the connection breaks or ctx ends.
func (c *connection) write(ctx context.Context) error {
	out, spare := socket.NewWriter(c.conn), &queue{open: -1}
	var buffers net.Buffers // escapes: once, not for each write
	for {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
		// Other runnable goroutines may have something for this node too, and one write then carries it all.
		runtime.Gosched()
		for more := true; more; {
			c.mu.Lock()
			c.large.release(turnBytes)
			full := c.filling
			c.filling, c.callBytes, c.written = spare, 0, c.lastCall
			c.appends.take(full)
			more = c.appends.bytes > 0 || c.large.bytes > 0
			c.mu.Unlock()
			buffers = full.buffers
			if _, err := out.Write(&buffers); err != nil {
				return fmt.Errorf("write: %w", err)
			}
			full.reset()
			spare = full
		}
	}
}

func (c *connection) readAnswers() error {
	r := bufio.NewReaderSize(socket.NewReader(c.conn), 16<<10)
	var head [frameHeader]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return fmt.Errorf("read: %w", err)
		}
		h := decodeHeader(head[:])
		if h.kind != frameAnswer || int64(h.length) > int64(c.t.cfg.MaxFrame) {
			return fmt.Errorf("%w: unexpected response of kind %d with %d bytes", errFrame, h.kind, h.length)
		}
		body := answerBuffer(int(h.length))
		if _, err := io.ReadFull(r, body); err != nil {
			return fmt.Errorf("read: %w", err)
		}
		c.mu.Lock()
		done := c.calls[h.group]
		delete(c.calls, h.group)
		c.mu.Unlock()
		switch {
		case done == nil:
			return fmt.Errorf("%w: response to unknown call %d", errFrame, h.group)
		case h.flags != 0:
			done(nil, ErrNotAccepted)
		default:
			done(body, nil)
		}
	}
}

// endCalls refuses further calls, and ends those without an answer. The writer and the reader must have returned.
func (c *connection) endCalls() {
	c.mu.Lock()
	c.large.release(c.large.bytes)
	calls, written := c.calls, c.written
	c.calls, c.closed = nil, true
	c.mu.Unlock()
	for id, done := range calls {
		if id <= written {
			done(nil, fmt.Errorf("%w: node %d", ErrLinkLost, c.node))
		} else {
			done(nil, fmt.Errorf("%w: the link to node %d went down", ErrNotSent, c.node))
		}
	}
}
