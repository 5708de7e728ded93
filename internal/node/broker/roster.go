package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// getRoster answers 12. Iggy's clients choose their connections by the reply, so it depends on what the client can reach.
func getRoster(_ context.Context, a *Access, _ *wire.GetClusterMetadata) (wire.Reply, error) {
	c := a.c
	roster := c.roster()
	leaderCheck := c.rosterRead.Swap(a.bound) != a.bound // the first request after a login
	name := c.b.cfg.Peers.Name(c.b.cfg.Peers.Self())
	self := slices.IndexFunc(roster.Nodes, func(n wire.Node) bool { return n.Name == name })
	switch {
	case self < 0: // this node has been removed
	case c.forwarded.Load() && a.bound.leased:
		roster.Nodes = []wire.Node{soleNode(roster.Nodes[self])}
	case c.forwarded.Load() && !c.extended.Load() && len(roster.Nodes) > 1:
		roster.Nodes = []wire.Node{standby(roster.Nodes, self)}
	case leaderCheck && c.mustKeepAddress():
		// The client skips its leader check if there is only one node. Naming this node as the leader would still move a client from a
		// load balancer to the advertised address.
		roster.Nodes = roster.Nodes[self : self+1]
	}
	if a.bound != nil && a.bound.leased {
		c.linkChecks.roster = roster.Nodes
	}
	return &roster, nil
}

// inForwardedNetwork reports whether the client is in this node's cluster.forwarded_networks.
func (c *Conn) inForwardedNetwork() bool {
	contains := c.b.cfg.Forwarded
	return contains != nil && c.peer.Transport != wire.TransportHTTP && contains(c.peer.Address.Addr())
}

// soleReplica is the replica ID under which a forwarded client of Iggy 0.10 knows whichever node it is connected to. That client dials its
// configured address for a roster of one node, and does not read the roster again if the next connection leads to another node.
const soleReplica = 0

// ReplicaID returns the replica ID of a node of the connection's roster, or 255 if there is none with that name.
func (c *Conn) ReplicaID(name string) uint8 {
	if c.forwarded.Load() {
		return soleReplica
	}
	return c.b.ReplicaID(name)
}

// soleNode returns the only entry of the roster for a forwarded client of Iggy 0.10, which sends metadata changes only to a leader.
func soleNode(self wire.Node) wire.Node {
	self.Role = wire.RoleLeader
	self.Status = wire.StatusHealthy
	return self
}

// standby returns the only entry of the roster for a forwarded client of Iggy 0.9. With more entries, that client commits offsets at the
// advertised addresses and nowhere else. It may repeat its leader check at any time, so no later roster can be longer.
//
// Over TCP the client dials the entry when its own address fails, so another healthy node is of more use than this one. Over QUIC and
// WebSocket it would never return from an unreachable address, so the entry has no such ports.
func standby(nodes []wire.Node, self int) wire.Node {
	chosen := nodes[self]
	for _, n := range slices.Concat(nodes[self+1:], nodes[:self]) {
		if n.Status == wire.StatusHealthy && n.TCP != 0 {
			chosen = n
			break
		}
	}
	chosen.QUIC, chosen.WebSocket = 0, 0
	return chosen
}

// mustKeepAddress reports whether the client should stay at its configured address instead of moving to the metadata leader. Over QUIC and
// WebSocket, Iggy 0.9's clients redial only their current address, so one that has moved waits for as long as that node is down.
func (c *Conn) mustKeepAddress() bool {
	return (c.peer.Transport == wire.TransportQUIC || c.peer.Transport == wire.TransportWebSocket) && !c.extended.Load() && c.forwarding()
}
