package http

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/wire"
)

// maxUnacknowledged bounds the sends with ack=none that have been answered and have no outcome yet. Further requests wait.
const maxUnacknowledged = 1024

// unacknowledged tracks those sends. Each has a goroutine, which holds a slot.
type unacknowledged struct {
	slots     chan struct{}
	failures  *loglimit.Limit
	abandoned atomic.Int32 // sends that a shutdown did not wait for
}

func newUnacknowledged() *unacknowledged {
	return &unacknowledged{slots: make(chan struct{}, maxUnacknowledged), failures: loglimit.New(10, time.Minute)}
}

// detach lets a send finish after its request has been answered. If the send has failed already, it returns that error.
//
// The broker drops the waiting sends of a closed connection, and a client may close as soon as it has the answer. So the send keeps
// the broker's connection open, and the memory of its body reserved, until it has an outcome.
func (c *call) detach(q *wire.SendMessages, done answer) error {
	if len(done) > 0 {
		return (<-done).Err
	}
	g, client, reserved, stream, topic := c.g, c.client, c.reserved, q.Stream, q.Topic
	ctx, cancel := context.WithTimeout(g.ctx, writeWait)
	defer cancel()
	select {
	case g.unacknowledged.slots <- struct{}{}:
	case o := <-done:
		return o.Err
	case <-ctx.Done():
		return errProduceTimeout
	}
	c.reserved = 0
	client.retain()
	go func() {
		defer func() { <-g.unacknowledged.slots }()
		var err error = errProduceTimeout
		select {
		case o := <-done:
			err = o.Err
		case <-time.After(writeWait):
		case <-g.ctx.Done():
			g.unacknowledged.abandoned.Add(1)
		}
		if err != nil {
			g.unacknowledged.failures.Log(g.cfg.Logger.Warn, "send with ack=none failed",
				"stream", stream.String(), "topic", topic.String(), "address", client.RemoteAddr().String(), "error", err)
		}
		g.cfg.Memory[memory.HTTP].Give(reserved)
		client.release()
	}()
	return nil
}

// drain waits until all sends have ended. When ctx ends first it calls abort, which must end them, and returns an error.
func (u *unacknowledged) drain(ctx context.Context, abort func()) error {
	defer context.AfterFunc(ctx, abort)()
	for range cap(u.slots) {
		u.slots <- struct{}{}
	}
	for range cap(u.slots) {
		<-u.slots
	}
	if n := u.abandoned.Load(); n > 0 {
		return fmt.Errorf("%d HTTP sends with ack=none may not be stored: %w", n, context.Cause(ctx))
	}
	return nil
}

// retain keeps the broker's connection open after the network connection has closed, until release.
func (c *client) retain() { c.retained.Add(1) }

// release undoes retain. Close calls it once more, and whichever call is last closes the broker's connection.
func (c *client) release() {
	if c.retained.Add(-1) < 0 {
		c.broker.Close()
	}
}
