package kafka

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

const (
	// lingerQuiet is how long producers and consumers must send nothing to count as gone.
	lingerQuiet = 100 * time.Millisecond
	// lingerLimit ends the wait for clients that stay, such as those of a partition with one replica.
	lingerLimit = 500 * time.Millisecond
	// reconnectGrace is the time that a client gets to log in at the new leaders. Kafka's controlled shutdown usually keeps connections
	// open as long: for one heartbeat interval after the leaders have moved.
	reconnectGrace = 2 * time.Second
)

// Linger waits until producers and consumers have left a node that has handed over its partitions. A client follows a response that names
// the new leader at once, whereas it backs off after a closed connection.
func (g *Gateway) Linger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lingerLimit)
	defer cancel()
	for before := uint32(0); ; {
		var requests uint32
		for key := range g.conns.Range {
			if c := key.(*conn); c.carriesData.Load() {
				requests += c.progress.started.Load()
			}
		}
		if requests == before || !clock.Sleep(ctx, lingerQuiet) {
			return
		}
		before = requests
	}
}

// NeedsShutdownDelay reports whether a connected client must reach the new leaders before this node stops.
func (g *Gateway) NeedsShutdownDelay() bool {
	for key := range g.conns.Range {
		if key.(*conn).needs(delayShutdown) {
			return true
		}
	}
	return false
}

// AwaitReconnects gives such clients time to connect to the new leaders of this node's partitions. They are silent here meanwhile, so
// Linger would not wait for them.
func (g *Gateway) AwaitReconnects(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reconnectGrace)
	defer cancel()
	for g.NeedsShutdownDelay() {
		if !clock.Sleep(ctx, lingerQuiet) {
			return
		}
	}
}
