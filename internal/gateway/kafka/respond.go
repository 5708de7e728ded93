package kafka

import (
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/gateway"
)

const (
	// writeGrace is how long a write may take before its connection counts as waiting for the client.
	writeGrace = time.Second
	// maxUnsent limits the responses that wait to be written with the next one.
	maxUnsent = 4 << 10
)

// answer responds to a request unless the connection is closed, and releases its memory. more says that the caller has another
// request, and calls sendPostponed before it waits for that one.
func (c *conn) answer(x exchange, more bool) {
	if c.ctx.Err() == nil {
		err := c.recovered(func() error { return c.respond(&x, more) })
		if err != nil || !more {
			c.sendPostponed() // this request may have had no response to carry them
		}
		if err != nil {
			c.logClose(err)
			c.abort()
		}
	}
	c.release(x)
	c.progress.answered.Add(1)
}

func (c *conn) sendPostponed() {
	if c.unsent == nil || c.ctx.Err() != nil {
		return
	}
	err := c.write()
	if err != nil {
		c.logClose(err)
		c.abort()
	}
}

// release returns the memory of a request and its response.
func (c *conn) release(x exchange) {
	c.requests.release(x.cost)
	c.records.release()
	c.releaseListing()
}

// respond finishes a request and writes its response.
func (c *conn) respond(x *exchange, more bool) error {
	const slack = 4 << 10
	resp, err := x.finish()
	if x.finish = nil; resp == nil { // the decoded request can be freed
		return err
	}
	x.throttle.report(resp, c.records.size)
	if err := c.reserveGroupData(resp); err != nil {
		return err
	}
	buf := gateway.GetBuffer(c.records.inlined + slack)
	defer buf.Release()
	var frame [][]byte
	if fetched, ok := resp.(*kmsg.FetchResponse); ok {
		frame = encodeFetchResponse(buf.B[:0], x.correlation, fetched, c.records.batches)
	} else {
		encoded := appendResponse(buf.B[:0], x.correlation, resp)
		if encoded == nil {
			return refuse("%s response has a string of more than %d bytes", kmsg.NameForKey(resp.Key()), maxString)
		}
		frame = [][]byte{encoded}
	}
	if x.cost > gateway.SmallBody { // only the encoded response remains, and the polls account has its records
		x.cost = c.requests.shrink(x.cost, int64(totalSize(frame)-c.records.size))
	}
	if more && c.postpone(frame) {
		return err
	}
	return errors.Join(c.write(frame...), err)
}

// postpone copies a frame for the next write, unless too much would be waiting.
func (c *conn) postpone(frame [][]byte) bool {
	if len(c.unsent.Bytes())+totalSize(frame) > maxUnsent {
		return false
	}
	if c.unsent == nil {
		c.unsent = gateway.GetBuffer(maxUnsent)
		c.unsent.B = c.unsent.B[:0]
	}
	for _, part := range frame {
		c.unsent.B = append(c.unsent.B, part...)
	}
	return true
}

// write sends the postponed responses and one frame. What the socket takes at once needs no timers.
func (c *conn) write(frame ...[]byte) error {
	if unsent := c.unsent; unsent != nil {
		defer unsent.Release()
		frame, c.unsent = append([][]byte{unsent.B}, frame...), nil
	}
	rest := c.out.TryWrite(frame)
	if len(rest) == 0 {
		return nil
	}
	return c.writeAndWait(rest)
}

// writeAndWait counts a write that exceeds writeGrace as a wait for the client, so that a client that stops reading cannot hold the memory
// that producers need.
func (c *conn) writeAndWait(frame [][]byte) error {
	if err := c.nc.SetWriteDeadline(time.Now().Add(transferTime(totalSize(frame)))); err != nil {
		return err
	}
	if c.slowWrite == nil {
		c.slowWriteDone = make(chan struct{}, 1)
		c.slowWrite = time.AfterFunc(writeGrace, c.awaitClient)
	} else {
		c.slowWrite.Reset(writeGrace)
	}
	_, err := c.out.Write((*net.Buffers)(&frame))
	if !c.slowWrite.Stop() {
		// The timer has fired. Its beginWait must finish before endWait, or the connection would stay marked as waiting.
		<-c.slowWriteDone
		c.requests.endWait()
	}
	return err
}

// awaitClient lets a write continue that the client is slow to read, unless the connection holds too much memory for that.
func (c *conn) awaitClient() {
	disconnect := func() {
		c.logClose(refuse("the client is not reading its responses, and its requests hold memory that others need (account requests)"))
		c.abort()
	}
	if !c.requests.beginWait(disconnect) {
		disconnect()
	}
	c.slowWriteDone <- struct{}{}
}
