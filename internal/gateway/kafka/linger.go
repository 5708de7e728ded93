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
	// librdkafkaGrace is the time that librdkafka gets to log in at the new leaders. Kafka's controlled shutdown usually keeps connections
	// open as long: for one heartbeat interval after the leaders have moved.
	librdkafkaGrace = 2 * time.Second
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

// ServesLibrdkafka reports whether such a client is connected.
func (g *Gateway) ServesLibrdkafka() bool {
	for key := range g.conns.Range {
		if key.(*conn).librdkafka.Load() {
			return true
		}
	}
	return false
}

// AwaitLibrdkafka gives librdkafka time to connect to the new leaders of this node's partitions. It is silent here meanwhile, so Linger
// would not wait for it.
//
// librdkafka counts a broker that has closed a connection as down until any new connection is ready, so after the other nodes have
// restarted, this one may be its last. If all are down, it bootstraps again and cancels its pending OffsetForLeaderEpoch, which can
// deadlock a consumer (librdkafka issue 5476).
func (g *Gateway) AwaitLibrdkafka(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, librdkafkaGrace)
	defer cancel()
	for g.ServesLibrdkafka() {
		if !clock.Sleep(ctx, lingerQuiet) {
			return
		}
	}
}
