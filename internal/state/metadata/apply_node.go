package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// editTable replaces the node table by a copy that the change may modify.
func (c *change) editTable() *NodeTable {
	next := *c.catalog.table
	next.Index, next.Nodes = c.index, slices.Clone(next.Nodes)
	c.catalog.table, c.changed = &next, true
	return &next
}

// retargetLearners starts an epoch of the metadata group with the same voters and all other nodes of the table as learners.
func (c *change) retargetLearners(t *NodeTable) {
	voters := t.Metadata.Target()
	t.Metadata = t.Metadata.retarget(voters, t.learners(voters), voters[0], c.index, c.time)
}

// occupant finds the node that took an ID at a log index; nil when it was removed.
func (t *NodeTable) occupant(id uint8, joined uint64) *Node {
	return t.find(func(n *Node) bool { return n.ID == id && n.Joined == joined })
}

// lastStart returns the latest recorded start of a node.
func (c *Catalog) lastStart(id uint8) (NodeStart, bool) {
	if i := slices.IndexFunc(c.nodes, func(s NodeStart) bool { return s.Replica == id }); i >= 0 {
		return c.nodes[i], true
	}
	return NodeStart{}, false
}

// SeedNodes is the body of [OpSeedNodes]. Only the first one has an effect.
type SeedNodes struct {
	// Nodes are the founders, of which ID, Name, Zone and Endpoints are used. All are active, and voters of the metadata group.
	Nodes []Node

	defaultFactor uint8 // filled in by the leader
}

// Append encodes the body of the command.
func (o *SeedNodes) Append(dst []byte) []byte {
	sorted := *o
	sorted.Nodes = slices.SortedFunc(slices.Values(o.Nodes), compareNodes)
	return sorted.append(dst)
}

func compareNodes(a, b Node) int { return cmp.Compare(a.ID, b.ID) }

func (o *SeedNodes) append(dst []byte) []byte {
	return append(appendNodes(dst, o.Nodes), o.defaultFactor)
}

func (o *SeedNodes) decode(r *reader) {
	if o.Nodes, o.defaultFactor = r.nodes(), r.U8(); len(o.Nodes) == 0 {
		r.Failf("no nodes")
	}
}

func (o *SeedNodes) precheck(m *Machine, _ *Command) error {
	o.defaultFactor = m.cfg.DefaultFactor
	return nil
}

func (o *SeedNodes) apply(c *change) wire.ErrorCode {
	if c.catalog.table.Seeded() {
		return 0
	}
	t := c.editTable()
	for _, n := range o.Nodes {
		start, _ := c.catalog.lastStart(n.ID)
		t.Nodes = append(t.Nodes, Node{ID: n.ID, Directory: start.Directory, Name: n.Name, Zone: n.Zone, Endpoints: n.Endpoints,
			State: NodeActive})
	}
	t.seeded, t.seededAt, t.defaultFactor = c.index, c.time, o.defaultFactor
	t.Metadata = Partition{ID: metadataID, Members: t.Active()}
	return 0
}

// AddNode is the body of [OpAddNode]. The node gets the lowest free ID and becomes a learner of the metadata group. Adding a known
// directory again changes nothing: [NodeTable.ByDirectory] finds the result.
type AddNode struct {
	Directory  wire.U128
	Name, Zone string
	Endpoints  Endpoints
}

// Append encodes the body of the command.
func (o *AddNode) Append(dst []byte) []byte { return o.append(dst) }

func (o *AddNode) append(dst []byte) []byte {
	return o.Endpoints.append(appendText(appendText(wire.AppendU128(dst, o.Directory), o.Name), o.Zone))
}

func (o *AddNode) decode(r *reader) {
	*o = AddNode{Directory: r.U128(), Name: r.name(), Zone: r.text(), Endpoints: r.endpoints()}
	if o.Directory.IsZero() {
		r.Failf("no directory ID")
	}
}

// CheckAdd returns why a node cannot be added, or nil. [OpAddNode] fails with wire.ErrInvalidConfiguration in the same cases.
func (t *NodeTable) CheckAdd(o *AddNode) error {
	known := t.ByDirectory(o.Directory)
	_, free := t.freeID()
	switch {
	case !t.Seeded():
		return errors.New("the cluster cannot add nodes until all of its nodes are upgraded and connected")
	case known != nil && known.Name != o.Name:
		return fmt.Errorf("this data directory belongs to node %q", known.Name)
	case known != nil:
		return nil
	case t.ByName(o.Name) != nil:
		return fmt.Errorf("the cluster already has a node named %q", o.Name)
	case !free:
		return fmt.Errorf("the cluster has the maximum of %d nodes", maxNodes)
	}
	e := &o.Endpoints
	other := t.find(func(n *Node) bool { return n.Endpoints.Host == e.Host && n.Endpoints.Ports.Replica == e.Ports.Replica })
	if other != nil && e.Ports.Replica != 0 {
		return fmt.Errorf("node %q already has peer port %d on %s", other.Name, e.Ports.Replica, e.Host)
	}
	return nil
}

// freeID returns the lowest ID that no node has and whose former occupant has left the metadata group.
func (t *NodeTable) freeID() (uint8, bool) {
	for id := range uint8(maxNodes) {
		if !t.Metadata.Holds(id) {
			return id, true
		}
	}
	return 0, false
}

func (o *AddNode) apply(c *change) wire.ErrorCode {
	if c.catalog.table.CheckAdd(o) != nil {
		return wire.ErrInvalidConfiguration
	}
	if c.catalog.table.ByDirectory(o.Directory) != nil {
		return 0
	}
	t := c.editTable()
	id, _ := t.freeID()
	t.Nodes = append(t.Nodes, Node{ID: id, Joined: c.index, Directory: o.Directory, Name: o.Name, Zone: o.Zone, Endpoints: o.Endpoints})
	slices.SortFunc(t.Nodes, compareNodes)
	c.retargetLearners(t)
	return 0
}

// activateNode records a start in the node table. The first start of a joining node makes it active.
func (c *change) activateNode(start *NodeStart) {
	if n := c.catalog.table.Node(start.Replica); n == nil || n.State != NodeJoining && n.Directory == start.Directory {
		return
	}
	t := c.editTable()
	n := t.Node(start.Replica)
	n.Directory = start.Directory
	if n.State == NodeJoining {
		n.State, t.reshaped = NodeActive, c.index
	}
}

// UpdateNode is the body of [OpUpdateNode]: a node reports its own zone and addresses.
type UpdateNode struct {
	ID        uint8
	Joined    uint64
	Zone      string
	Endpoints Endpoints
}

// Append encodes the body of the command.
func (o *UpdateNode) Append(dst []byte) []byte { return o.append(dst) }

func (o *UpdateNode) append(dst []byte) []byte {
	return o.Endpoints.append(appendText(le.AppendUint64(append(dst, o.ID), o.Joined), o.Zone))
}

func (o *UpdateNode) decode(r *reader) {
	*o = UpdateNode{ID: r.U8(), Joined: r.U64(), Zone: r.text(), Endpoints: r.endpoints()}
}

func (o *UpdateNode) apply(c *change) wire.ErrorCode {
	switch n := c.catalog.table.occupant(o.ID, o.Joined); {
	case n == nil:
		return wire.ErrResourceNotFound
	case n.Zone == o.Zone && n.Endpoints.Equal(&o.Endpoints):
		return 0
	}
	t := c.editTable()
	n := t.Node(o.ID)
	if n.Zone != o.Zone {
		t.reshaped = c.index
	}
	n.Zone, n.Endpoints = o.Zone, o.Endpoints
	return 0
}

// DrainNode is the body of [OpDrainNode]. It fails with wire.ErrInvalidReplicationFactor if too few active nodes would remain.
type DrainNode struct {
	ID     uint8
	Joined uint64
	// Undo returns a draining node to service.
	Undo bool
	// Dead and Discard replace those of the [Node].
	Dead, Discard bool
}

// Append encodes the body of the command.
func (o *DrainNode) Append(dst []byte) []byte { return o.append(dst) }

func (o *DrainNode) append(dst []byte) []byte {
	return appendFlag(appendFlag(appendFlag(le.AppendUint64(append(dst, o.ID), o.Joined), o.Undo), o.Dead), o.Discard)
}

func (o *DrainNode) decode(r *reader) {
	*o = DrainNode{ID: r.U8(), Joined: r.U64(), Undo: r.Flag(), Dead: r.Flag(), Discard: r.Flag()}
	if o.Discard && !o.Dead || o.Undo && o.Dead {
		r.Failf("contradictory flags")
	}
}

func (o *DrainNode) apply(c *change) wire.ErrorCode {
	n := c.catalog.table.occupant(o.ID, o.Joined)
	switch {
	case n == nil:
		return wire.ErrResourceNotFound
	case o.Undo && n.State != NodeDraining:
		return 0
	case n.State == NodeActive:
		if left := len(c.catalog.table.Active()) - 1; left == 0 || c.catalog.TopicNeedingMoreThan(left) != nil {
			return wire.ErrInvalidReplicationFactor
		}
	}
	t := c.editTable()
	n = t.Node(o.ID)
	n.State, n.Dead, n.Discard, t.reshaped = NodeDraining, o.Dead, o.Discard, c.index
	if o.Undo {
		n.State = NodeActive
		if _, started := c.catalog.lastStart(n.ID); !started && n.Joined != 0 {
			n.State = NodeJoining
		}
	}
	return 0
}

// RemoveNode is the body of [OpRemoveNode]. It fails with wire.ErrTransientNotAccepted unless [Catalog.Drained] is true.
type RemoveNode struct {
	ID     uint8
	Joined uint64
}

// Append encodes the body of the command.
func (o *RemoveNode) Append(dst []byte) []byte { return o.append(dst) }

func (o *RemoveNode) append(dst []byte) []byte { return le.AppendUint64(append(dst, o.ID), o.Joined) }
func (o *RemoveNode) decode(r *reader)         { o.ID, o.Joined = r.U8(), r.U64() }

// Drained reports whether a node is draining, holds no replica and is only a learner of the metadata group.
func (c *Catalog) Drained(id uint8) bool {
	t := c.table
	if n := t.Node(id); n == nil || n.State != NodeDraining || t.Metadata.Moving() || slices.Contains(t.Metadata.Members, id) {
		return false
	}
	for p := range c.Replicated() {
		if p.Holds(id) {
			return false
		}
	}
	return true
}

// apply succeeds for a node that is removed already.
func (o *RemoveNode) apply(c *change) wire.ErrorCode {
	if c.catalog.table.occupant(o.ID, o.Joined) == nil {
		return 0
	}
	if !c.catalog.Drained(o.ID) {
		return wire.ErrTransientNotAccepted
	}
	t := c.editTable()
	t.Nodes = slices.DeleteFunc(t.Nodes, func(n Node) bool { return n.ID == o.ID })
	c.retargetLearners(t)
	c.catalog.nodes = slices.DeleteFunc(slices.Clone(c.catalog.nodes), func(s NodeStart) bool { return s.Replica == o.ID })
	// Only its node notices that a connection is gone. A leased session can continue on another node, and expires otherwise.
	for s := c.sessions.oldest; s != nil; s = s.next {
		if s.Node == o.ID && !s.Leased() {
			c.quit(s.Client)
		}
	}
	return 0
}
