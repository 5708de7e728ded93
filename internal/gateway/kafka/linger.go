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
