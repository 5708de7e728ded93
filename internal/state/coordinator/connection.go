package coordinator

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// Connection orders client connections. It is the monotonic time at which one was accepted, on the clock of [Machine.Do].
type Connection int64

// Connections numbers the connections of a node. The zero value is ready, and it is safe for concurrent use.
type Connections struct {
	mu   sync.Mutex
	last Connection
}

// Accept returns a positive value that is higher than all before it.
func (c *Connections) Accept(now time.Duration) Connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.last+1, Connection(now))
	return c.last
}

// CheckConnection fences the requests of version 1 of KIP-890, whose transactions share an epoch: a delayed EndTxn would end the next one
// (KAFKA-17754). A client retries on a newer connection, so a delayed request is on an older one, and gets [ErrStaleConnection].
//
// Call it before [Leader.Grant] for a request that adds participants, and with ends before [Leader.EndTransaction]. It ignores what those
// refuse anyway, so that a zombie cannot close its successor's connection.
func (l *Leader) CheckConnection(who Caller, id string, p txn.Producer, c Connection, ends bool) error {
	t, refusal := l.findProducer(who, id, p)
	if refusal != nil {
		return nil
	}
	newest := t.term.connection
	if newest == 0 && ends && t.phase == Ongoing && t.number <= l.inherited {
		newest = Connection(l.began) // the retry may have gone to another leader
	}
	if c < newest {
		return ErrStaleConnection
	}
	t.term.connection = c
	return nil
}
