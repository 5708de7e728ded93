package cluster

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/wire"
)

// Node is a node of the cluster.
type Node struct {
	config.Node

	Joined  uint64            // the metadata index that added it; 0 = a founder
	Joining bool              // it has peer links, but is not listed to clients and is not waited for
	Dead    bool              // an operator has declared that it will not return
	Kafka   map[string]string // the advertised addresses of its named Kafka listeners
}

// roster is an immutable set of nodes, whose IDs can have gaps.
type roster struct {
	all    []Node   // ascending
	listed []Node   // without the other nodes that are joining
	ids    []uint64 // of listed
	others []uint64 // ids without this node
}

func newRoster(nodes []Node, self uint64) *roster {
	r := &roster{all: slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.ReplicaID, b.ReplicaID) })}
	for _, n := range r.all {
		id := NodeID(n.ReplicaID)
		if n.Joining && id != self {
			continue
		}
		r.listed, r.ids = append(r.listed, n), append(r.ids, id)
		if id != self {
			r.others = append(r.others, id)
		}
	}
	return r
}

// node returns nil if there is no such node.
func (r *roster) node(id uint64) *Node {
	if i, ok := slices.BinarySearchFunc(r.all, id, func(n Node, id uint64) int { return cmp.Compare(NodeID(n.ReplicaID), id) }); ok {
		return &r.all[i]
	}
	return nil
}

func (r *roster) peers(self uint64) (peers []transport.Peer) {
	for _, n := range r.all {
		if id := NodeID(n.ReplicaID); id != self {
			peers = append(peers, transport.Peer{NodeID: id, Joined: n.Joined, Name: n.Name, Address: n.PeerAddress()})
		}
	}
	return peers
}

// SetNodes replaces the nodes, which must have distinct IDs and include this one, and adjusts the links.
func (m *Mesh) SetNodes(nodes []Node) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	before, next := m.roster.Load(), newRoster(nodes, m.self)
	if t := m.t.Load(); t != nil {
		if err := t.SetPeers(next.peers(m.self)); err != nil {
			return err
		}
		for _, n := range before.all {
			if id := NodeID(n.ReplicaID); next.node(id) == nil {
				m.host.Load().ForgetPeer(id)
			}
		}
	}
	m.roster.Store(next)
	return nil
}

// Listed returns this node and the others that have finished joining, by ascending ID. The caller must not change the result.
func (m *Mesh) Listed() []Node { return m.roster.Load().listed }

// Nodes returns the IDs of Listed.
func (m *Mesh) Nodes() []uint64 { return slices.Clone(m.roster.Load().ids) }

// Others is Nodes without this node.
func (m *Mesh) Others() []uint64 { return slices.Clone(m.roster.Load().others) }

// Name returns the name of a node, or "" if there is no such node.
func (m *Mesh) Name(node uint64) string {
	if n := m.roster.Load().node(node); n != nil {
		return n.Name
	}
	return ""
}

// Find returns the ID of the node with a name, or 0.
func (m *Mesh) Find(name string) uint64 {
	for _, n := range m.roster.Load().all {
		if n.Name == name {
			return NodeID(n.ReplicaID)
		}
	}
	return 0
}

// Roster describes Listed to a client at an address. leader is the metadata leader, 0 = unknown. The leader is never reported as
// unreachable, because Iggy's clients look for a healthy one.
func (m *Mesh) Roster(client netip.Addr, leader uint64) wire.Roster {
	nodes := m.Listed()
	r := wire.Roster{Name: m.cfg.Name, Nodes: make([]wire.Node, 0, len(nodes))}
	for _, n := range nodes {
		w := wire.Node{
			Name: n.Name, IP: n.HostFor(client), TCP: n.Ports.TCP, QUIC: n.Ports.QUIC, HTTP: n.Ports.HTTP, WebSocket: n.Ports.WebSocket,
			Role: wire.RoleFollower, Status: wire.StatusHealthy,
		}
		switch id := NodeID(n.ReplicaID); {
		case id == leader:
			w.Role = wire.RoleLeader
		case !m.Node(id).KeepsSessions():
			w.Status = wire.StatusUnreachable
		}
		r.Nodes = append(r.Nodes, w)
	}
	return r
}

// Order is the node IDs of one reply to a client, ascending. Such replies refer to a node by its position in their list of nodes.
type Order []uint64

// Positions returns the current order of the nodes.
func Positions(p Peers) Order { return slices.Sorted(slices.Values(append(p.Others(), p.Self()))) }

// Of returns the position of a node, or wire.NoNode.
func (o Order) Of(node uint64) uint32 {
	if i, ok := slices.BinarySearch(o, node); ok {
		return uint32(i)
	}
	return wire.NoNode
}
