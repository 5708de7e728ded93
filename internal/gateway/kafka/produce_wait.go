package kafka

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// Only the connection orders the batches of a producer without an id: if one is refused, its pipelined successors overtake the retry. So
// under pressure such a batch waits on the reader. If it has to be refused after all, the connection ends with its response, and the
// producer sends the unread requests again, in order.

const (
	// spaceRetry is how often a waiting batch asks for disk space.
	spaceRetry = 25 * time.Millisecond
	// refusalGrace lets a producer read its last responses. Closing a socket with unread requests resets it, which can discard them.
	refusalGrace = time.Second
)

// Deadline implements store.Waiter. The batches of a request share it.
func (call *produceCall) Deadline() time.Time {
	if call.waitsSince.IsZero() {
		call.waitsSince = time.Now()
	}
	return call.waitsSince.Add(call.timeout)
}

// AwaitSpace implements store.Waiter. The request's memory must fit into the waitBudget, so that other producers keep theirs.
func (call *produceCall) AwaitSpace(reserve func() bool) bool {
	c, deadline := call.c, call.Deadline()
	if call.silent { // its producer neither times out nor retries
		deadline = call.waitsSince.Add(idleTimeout)
	}
	if share := (waitShare{c.client.User(), c.retained}); c.g.waits.replace(waitShare{}, share) {
		defer c.g.waits.replace(share, waitShare{})
		ctx, cancel := context.WithDeadline(c.closing, deadline)
		defer cancel()
		for clock.Sleep(ctx, spaceRetry) && (call.silent || !c.clientLeft()) {
			if reserve() {
				return true
			}
		}
	}
	c.dropSuccessors()
	return false
}

func (call *produceCall) waitExpired() bool {
	return !call.waitsSince.IsZero() && time.Since(call.waitsSince) >= call.timeout
}

// dropSuccessors ends the connection once the requests that it has read are answered. Any goroutine may call it.
func (c *conn) dropSuccessors() {
	c.dropsRequests.Store(true)
	c.stopReading()
}
