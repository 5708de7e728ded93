package kafka

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
)

// Only the connection orders the batches of a producer without an id: if one is refused, its pipelined successors overtake the retry. So
// under pressure such a batch waits on the reader. If it has to be refused after all, the connection accepts no further batch for that
// partition. It serves the others until the partition has space again, and then ends, so that the producer resends from its oldest batch.

const (
	// maxSpaceWait is short because the wait stalls the connection's other partitions, and can hide that the producer has given up:
	// its close is stuck behind the unread requests.
	maxSpaceWait = time.Second
	// spaceRetry is how often a waiting batch asks for disk space.
	spaceRetry = 25 * time.Millisecond
	// refusalGrace is how long a producer may take to read its last responses.
	refusalGrace = 5 * time.Second
)

// spaceWaits is what compaction holds have done to a connection's batches without a producer id.
type spaceWaits struct {
	refused map[group.ID]bool // at most the node's compacted partitions
	delay   time.Duration     // of the reader: the time that it has waited, less the time that it has run in between
	ended   time.Time         // of the last wait
}

// Deadline implements store.Waiter. The batches of a request share it.
func (call *produceCall) Deadline() time.Time {
	if call.waitsSince.IsZero() {
		call.waitsSince = time.Now()
	}
	return call.waitsSince.Add(call.timeout)
}

// Refuses implements store.Waiter.
func (call *produceCall) Refuses(partition group.ID, hasSpace bool) bool {
	refused := call.c.spaceWaits.refused[partition]
	if refused && hasSpace {
		call.c.dropSuccessors()
	}
	return refused
}

// AwaitSpace implements store.Waiter. Successive waits share maxSpaceWait.
func (call *produceCall) AwaitSpace(partition group.ID, reserve func() bool) bool {
	w, began := &call.c.spaceWaits, time.Now()
	w.delay -= min(w.delay, began.Sub(w.ended))
	limit := maxSpaceWait - w.delay
	if call.silent { // its producer neither times out nor retries, so a refusal would lose the records
		limit = idleTimeout
	}
	reserved := call.pollSpace(limit, reserve)
	w.delay, w.ended = min(maxSpaceWait, w.delay+time.Since(began)), time.Now()
	if !reserved {
		if w.refused == nil {
			w.refused = map[group.ID]bool{}
		}
		w.refused[partition] = true
	}
	return reserved
}

// pollSpace waits only if the request's memory fits into the waitBudget, so that other producers keep theirs.
func (call *produceCall) pollSpace(limit time.Duration, reserve func() bool) bool {
	c := call.c
	if share := (waitShare{c.client.User(), c.retained}); c.g.waits.replace(waitShare{}, share) {
		defer c.g.waits.replace(share, waitShare{})
		ctx, cancel := context.WithTimeout(c.closing, limit)
		defer cancel()
		for clock.Sleep(ctx, spaceRetry) && (call.silent || !c.clientLeft()) {
			if reserve() {
				return true
			}
		}
	}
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

// discardRequests ends the stream of responses, and waits for the client's close. Closing a socket with unread requests resets it, which
// can discard the responses to stored batches, and the producer would send those again. The reader must have exited.
func (c *conn) discardRequests() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		clock.Sleep(c.ctx, maxSpaceWait) // the client's other partitions wait for the close
		return
	}
	// The deadline that interrupts the reader may still replace this one.
	for end := time.Now().Add(refusalGrace); time.Now().Before(end) && c.nc.SetReadDeadline(end) == nil; {
		if _, err := io.Copy(io.Discard, rawConn(c.nc)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}
