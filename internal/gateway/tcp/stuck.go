package tcp

import "github.com/whippetmq/whippet/internal/gateway"

// CloseStuck is called at every tick while the node's disk hangs, and closes the connections that get no reply, so that their clients go to
// other nodes.
func (g *Gateway) CloseStuck() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var stuck []*conn
	closed := 0
	for c := range g.conns {
		c.mu.Lock()
		if c.aborted.Load() {
			closed++
		} else if c.stuck.Tick(c.replies, c.requests > 0) >= gateway.StuckTicks {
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
