package broker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/wire"
)

// Iggy's clients have no fallback if they cannot connect to an advertised address, and their consumers do not report the error. A node
// notices such a client by asking the node at that address for the client's link.

// linkCheckInterval limits how often a connection makes this node ask another.
const linkCheckInterval = time.Second

// linkChecks is what is known about a client's links to the nodes. It belongs to the connection's goroutine.
type linkChecks struct {
	byNode map[uint64]*linkCheck
	found  bool        // at least one link
	roster []wire.Node // as a leased session has last read it on this connection
}

type linkCheck struct {
	at     time.Time
	missed diagnosis.MissedLinks
}

// unreachableHistory remembers the clients of this node that cannot connect to an advertised address.
type unreachableHistory struct {
	mu      sync.Mutex
	history diagnosis.UnreachableNodes
}

// CheckLinks is called for each ping of protocol 0.12. A client with [SingleUseRoutes] dials the nodes of the roster that it reads after
// its login, and sends no lookup until it has reached one. It does not learn of later nodes.
func (c *Conn) CheckLinks() {
	bound := c.bound.Load()
	if bound == nil || c.linkChecks.found || c.Routes.use() != SingleUseRoutes {
		return
	}
	peers := c.b.cfg.Peers
	for _, node := range peers.Others() {
		known := slices.ContainsFunc(c.linkChecks.roster, func(n wire.Node) bool { return n.Name == peers.Name(node) })
		if known && peers.Node(node).Responds() {
			c.checkLink(bound.client, node)
			return
		}
	}
}

// checkLink is called whenever the client should have a link to a node, or be about to open one.
func (c *Conn) checkLink(client wire.U128, node uint64) {
	now := time.Now()
	check := c.linkChecks.byNode[node]
	if check == nil { // the client has had no time to connect
		if c.linkChecks.byNode == nil {
			c.linkChecks.byNode = map[uint64]*linkCheck{}
		}
		c.linkChecks.byNode[node] = &linkCheck{at: now}
		return
	}
	if now.Sub(check.at) < linkCheckInterval {
		return
	}
	check.at = now
	err := c.Routes.askForLink(node, client)
	switch {
	case err == nil:
		check.missed = diagnosis.MissedLinks{}
		c.linkChecks.found = true
	case errors.Is(err, wire.ErrResourceNotFound) && check.missed.Observe(now):
		c.reportUnreachable(c.b.cfg.Peers.Name(node))
	}
}

func (c *Conn) reportUnreachable(name string) {
	b := c.b
	nodes := c.roster().Nodes
	at := slices.IndexFunc(nodes, func(n wire.Node) bool { return n.Name == name })
	if at < 0 {
		return
	}
	u := diagnosis.UnreachableNode{Client: c.peer.Address.Addr(), Name: name, Host: nodes[at].IP}
	b.unreachable.mu.Lock()
	first := b.unreachable.history.Observe(time.Now(), u)
	b.unreachable.mu.Unlock()
	if first {
		b.cfg.Logger.Warn("a client cannot connect to an advertised address; see cluster.forwarded_networks",
			"client", u.Client, "peer", u.Name, "host", u.Host)
	}
}

// UnreachableFindings is [diagnosis.UnreachableNodes.Findings] for this node.
func (b *Broker) UnreachableFindings() []diagnosis.Finding {
	b.unreachable.mu.Lock()
	defer b.unreachable.mu.Unlock()
	return b.unreachable.history.Findings(time.Now(), b.cfg.Peers.Name(b.cfg.Peers.Self()))
}
