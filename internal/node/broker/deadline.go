package broker

import (
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
)

// readerWait is how long a request may wait for its turn on the goroutine that reads its connection, which is silent meanwhile. The Go
// client closes a connection after 5 s of that. A request may have waited as long again in the socket, before its wait is shortened.
const readerWait = 3 * time.Second

// inline returns how the request of the call under way is submitted on the connection's goroutine.
func (c *Conn) inline() store.Submit {
	how := store.Submit{Inline: true, Cork: c.peer.Cork}
	if c.peer.Arrival != nil {
		at, age := c.peer.Arrival()
		how.Deadline = at.Add(min(readerWait, 2*readerWait-age))
	}
	return how
}

// earlierDeadline returns the earlier of a deadline and a time since the broker's start. A zero stands for none.
func (b *Broker) earlierDeadline(deadline time.Time, until time.Duration) time.Time {
	if until == 0 {
		return deadline
	}
	other := b.started.Add(until)
	if deadline.IsZero() || other.Before(deadline) {
		return other
	}
	return deadline
}
