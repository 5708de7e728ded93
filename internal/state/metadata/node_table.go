package metadata

import (
	"math"
	"net/netip"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// maxNodes is the number of replica IDs. A raft ID holds the replica ID plus one in a byte.
const maxNodes = 255

// NodeState is the stage of a node's membership.
type NodeState uint8

// States of a node.
const (
	// NodeJoining is a node that was added and has not recorded a start. It is not listed to clients and gets no replicas.
	NodeJoining NodeState = iota
	// NodeActive is a full member.
	NodeActive
	// NodeDraining is a node whose replicas are moved away, after which it is removed.
	NodeDraining
)

// String returns the name that operators see.
func (s NodeState) String() string { return [...]string{"joining", "active", "draining"}[s] }

// Node is a member of the cluster.
type Node struct {
	// ID is the replica ID. It may be reused after a removal.
	ID uint8
	// Joined is the log index of the entry that added the node, 0 for a founder. It distinguishes the occupants of an ID.
	Joined uint64
	// Directory identifies the data directory of the node's latest start.
	Directory  wire.U128
	Name, Zone string
	Endpoints  Endpoints
	State      NodeState
	// Dead marks a draining node that will not return. Discard also permits recreating the partitions that only dead nodes hold.
	Dead, Discard bool
}

// Endpoints are the addresses of a node for peers and clients.
type Endpoints struct {
	// Host is the IP address or DNS name that peers dial.
	Host string
	// Advertised is the host for clients; empty = Host.
	Advertised string
	Ports      Ports
	// PerNetwork overrides Advertised for the clients of a network.
	PerNetwork []NetworkAddress
	// Kafka has the advertised address of each additional Kafka listener.
	Kafka []KafkaEndpoint
	// Configured reports that the addresses come from cluster.nodes, not from the listeners of the node.
	Configured bool
}

// Ports are the ports of a node; 0 = not offered.
type Ports struct{ TCP, QUIC, HTTP, WebSocket, Replica, Kafka uint16 }

// NetworkAddress is the host that the clients of one network are told.
type NetworkAddress struct {
	Network netip.Prefix
	Address string
}

// KafkaEndpoint is the host:port that a named Kafka listener advertises.
type KafkaEndpoint struct{ Listener, Address string }

// Equal reports whether all addresses are the same.
func (e *Endpoints) Equal(other *Endpoints) bool {
	return e.Host == other.Host && e.Advertised == other.Advertised && e.Ports == other.Ports && e.Configured == other.Configured &&
		slices.Equal(e.PerNetwork, other.PerNetwork) && slices.Equal(e.Kafka, other.Kafka)
}

// NodeTable lists the members of the cluster. It is immutable, and empty until [OpSeedNodes] is applied.
type NodeTable struct {
	// Index is the log index of the latest change.
	Index uint64
	// Nodes are in ascending order of IDs.
	Nodes []Node
	// Metadata is the placement of the metadata group. Every node that is not one of its voters is a learner.
	Metadata Partition

	seeded        uint64 // log index of OpSeedNodes
	seededAt      uint64 // its timestamp
	reshaped      uint64 // log index at which the active nodes or their zones last changed; 0 = not since seeding
	defaultFactor uint8  // the default replication factor at seeding
}

// NodeTable returns the members of the cluster. It is never nil, and the same pointer until the table changes.
func (c *Catalog) NodeTable() *NodeTable { return c.table }

// Seeded reports whether the table is authoritative. Until then the configuration lists the nodes.
func (t *NodeTable) Seeded() bool { return len(t.Nodes) > 0 }

// Unrelated reports whether two tables were seeded separately. Their clusters are then unrelated, even if they have the same name and ID,
// and their indexes are not comparable.
func (t *NodeTable) Unrelated(other *NodeTable) bool {
	return t.Seeded() && other.Seeded() && t.seededAt != other.seededAt
}

// TopologyChanged reports whether the active nodes or their zones have changed since seeding.
func (t *NodeTable) TopologyChanged() bool { return t.reshaped != 0 }

// Node finds a node by replica ID; nil when there is none.
func (t *NodeTable) Node(id uint8) *Node { return t.find(func(n *Node) bool { return n.ID == id }) }

// ByName finds a node by name; nil when there is none.
func (t *NodeTable) ByName(name string) *Node {
	return t.find(func(n *Node) bool { return n.Name == name })
}

// ByDirectory finds a node by the ID of its data directory; nil when there is none.
func (t *NodeTable) ByDirectory(id wire.U128) *Node {
	return t.find(func(n *Node) bool { return !id.IsZero() && n.Directory == id })
}

func (t *NodeTable) find(match func(*Node) bool) *Node {
	for i := range t.Nodes {
		if match(&t.Nodes[i]) {
			return &t.Nodes[i]
		}
	}
	return nil
}

// Active returns the IDs of the nodes that may get new replicas, in ascending order.
func (t *NodeTable) Active() []uint8 {
	return t.ids(func(n *Node) bool { return n.State == NodeActive })
}

func (t *NodeTable) ids(match func(*Node) bool) []uint8 {
	var ids []uint8
	for i := range t.Nodes {
		if match(&t.Nodes[i]) {
			ids = append(ids, t.Nodes[i].ID)
		}
	}
	return ids
}

// Append encodes the table, for a checkpoint or for a node that has no catalog yet.
func (t *NodeTable) Append(dst []byte) []byte {
	dst = appendNodes(dst, t.Nodes)
	if !t.Seeded() {
		return dst
	}
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, t.Index), t.seeded), t.reshaped)
	dst = le.AppendUint64(dst, t.seededAt)
	return t.Metadata.appendAssignment(appendBytes(append(dst, t.defaultFactor), t.Metadata.Members))
}

// DecodeNodeTable reads what [NodeTable.Append] wrote. The error is a *CorruptError.
func DecodeNodeTable(b []byte) (*NodeTable, error) {
	r, d := newReader(b), restored{index: math.MaxUint64}
	t := d.nodeTable(r)
	if r.End(); !r.OK() {
		return nil, r.err(0)
	}
	return t, nil
}

func (d *restored) nodeTable(r *reader) *NodeTable {
	t := &NodeTable{Nodes: r.nodes()}
	if !t.Seeded() {
		return t
	}
	t.Index, t.seeded, t.reshaped = d.entry(r, r.U64()), d.entry(r, r.U64()), d.entry(r, r.U64())
	t.seededAt, t.defaultFactor = r.U64(), r.U8()
	t.Metadata = Partition{ID: metadataID, Members: r.replicas("metadata voters")}
	d.assignment(r, &t.Metadata)
	return t
}

func appendNodes(dst []byte, nodes []Node) []byte {
	dst = le.AppendUint32(dst, uint32(len(nodes)))
	for i := range nodes {
		n := &nodes[i]
		dst = wire.AppendU128(le.AppendUint64(append(dst, n.ID), n.Joined), n.Directory)
		dst = n.Endpoints.append(appendText(appendText(dst, n.Name), n.Zone))
		dst = appendFlag(appendFlag(append(dst, byte(n.State)), n.Dead), n.Discard)
	}
	return dst
}

func (r *reader) nodes() []Node {
	var nodes []Node
	for i, count := 0, r.count(64); i < count && r.OK(); i++ {
		n := Node{ID: r.U8(), Joined: r.U64(), Directory: r.U128(), Name: r.text(), Zone: r.text(), Endpoints: r.endpoints(),
			State: NodeState(r.U8()), Dead: r.Flag(), Discard: r.Flag()}
		if n.ID >= maxNodes || i > 0 && n.ID <= nodes[i-1].ID || n.State > NodeDraining {
			r.Failf("node %d is out of order or range", n.ID)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func (e *Endpoints) append(dst []byte) []byte {
	dst = appendText(appendText(dst, e.Host), e.Advertised)
	for _, port := range [...]uint16{e.Ports.TCP, e.Ports.QUIC, e.Ports.HTTP, e.Ports.WebSocket, e.Ports.Replica, e.Ports.Kafka} {
		dst = le.AppendUint16(dst, port)
	}
	dst = le.AppendUint32(dst, uint32(len(e.PerNetwork)))
	for _, a := range e.PerNetwork {
		dst = appendText(appendText(dst, a.Network.String()), a.Address)
	}
	dst = le.AppendUint32(dst, uint32(len(e.Kafka)))
	for _, k := range e.Kafka {
		dst = appendText(appendText(dst, k.Listener), k.Address)
	}
	return appendFlag(dst, e.Configured)
}

func (r *reader) endpoints() Endpoints {
	e := Endpoints{Host: r.text(), Advertised: r.text(), Ports: Ports{r.U16(), r.U16(), r.U16(), r.U16(), r.U16(), r.U16()}}
	for i, n := 0, r.count(8); i < n && r.OK(); i++ {
		text := r.text()
		network, err := netip.ParsePrefix(text)
		if err != nil || network.String() != text {
			r.Failf("client network %q", text)
		}
		e.PerNetwork = append(e.PerNetwork, NetworkAddress{Network: network, Address: r.text()})
	}
	for i, n := 0, r.count(8); i < n && r.OK(); i++ {
		e.Kafka = append(e.Kafka, KafkaEndpoint{Listener: r.text(), Address: r.text()})
	}
	e.Configured = r.Flag()
	return e
}
