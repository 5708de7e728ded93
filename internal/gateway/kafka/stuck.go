package kafka

import (
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/gateway"
)

// electionTicks is how long the other nodes need to elect leaders, once a hung node has noticed its fault.
const electionTicks = 4

// progress tells a connection that waits for a hung disk from one that is idle or is being served.
type progress struct {
	started, answered atomic.Uint32 // requests
	stuck             gateway.StuckCounter
}

// CloseStuck is called at every tick while the node's disk hangs, and closes the connections that get no response. A client would wait for
// its request timeout before it looks for the new leader.
//
// A node that leads nothing also closes idle connections and refuses new ones. Otherwise clients would take it for a working broker, and
// choose it for their Metadata requests.
func (g *Gateway) CloseStuck(leadsNothing bool) {
	g.leadsNothing.Store(leadsNothing)
	limit := uint32(gateway.StuckTicks)
	if leadsNothing {
		limit = electionTicks
	}
	var stuck []*conn
	closed := 0
	for key := range g.conns.Range {
		c := key.(*conn)
		if answered := c.progress.answered.Load(); c.ctx.Err() != nil {
			closed++
		} else if c.progress.stuck.Tick(answered, leadsNothing || c.progress.started.Load() != answered) >= limit {
			stuck = append(stuck, c)
		}
	}
	if closed < gateway.MaxStuck {
		for _, c := range stuck {
			c.abort()
		}
	}
}

func (g *Gateway) refusesClients() bool {
	return g.leadsNothing.Load() && g.cfg.Broker.Node(g.cfg.Replica).Hung() && g.cfg.Broker.Standing().CutOff()
}
