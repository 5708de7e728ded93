package tcp

import "github.com/whippetmq/whippet/internal/gateway"

// CloseStuck is called at every tick while the node's disk hangs, and closes the connections on which a request gets no reply, so that
// their clients go to other nodes.
func (g *Gateway) CloseStuck() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var stuck []*conn
	closed := 0
	for c := range g.conns {
		c.mu.Lock()
		if c.aborted.Load() {
			closed++
		} else if c.tickStuck() >= gateway.StuckTicks {
			stuck = append(stuck, c)
		}
		c.mu.Unlock()
	}
	if closed < gateway.MaxStuck {
		for _, c := range stuck {
			c.abort()
		}
	}
}

// tickStuck returns for how many ticks a request has waited at least. Replies overtake each other, so the connection has advanced only once
// all requests that were in flight at an earlier tick are answered. It requires c.mu to be held.
func (c *conn) tickStuck() uint32 {
	if c.earlier == 0 {
		c.cohort, c.earlier = c.cohort+1, c.requests
	}
	return c.stuck.Tick(c.cohort, c.earlier > 0)
}
