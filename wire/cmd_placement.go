package wire

// The commands in this file show and change which nodes hold which replicas. Their lists are a count u32 followed by records. Each
// record starts with its length u32, so that later versions can append fields to it.

// GetPlacement requests the nodes of the cluster and the running replica moves (9016). Reply: Placement.
type GetPlacement struct{}

// Code is CodeGetPlacement.
func (*GetPlacement) Code() Code { return CodeGetPlacement }

// Append encodes the body.
func (*GetPlacement) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetPlacement) Decode([]byte) error { return nil }

// NodePlacement is a node and its share of the replicas.
//
//	name str32, zone str32, state str32, reachable bool, replicas u32, obstacle str32
type NodePlacement struct {
	Name, Zone string
	State      string // "joining", "active" or "draining"
	Reachable  bool
	Replicas   uint32 // partition replicas, including those that are being moved to or from the node
	Obstacle   string // why a draining node makes no progress; empty if nothing is known to block it
}

// Move is a running change of the nodes that hold a replicated group.
//
//	kind str32, stream id u32, topic id u32, partition u32, stream str32, topic str32, from names, to names,
//	step str32, bytes left u64, stalled bool
type Move struct {
	Kind              string // "partition", "metadata" or "coordinator" (of Kafka consumer groups)
	StreamID, TopicID uint32
	Partition         uint32   // the partition's id, or the coordinator's number
	Stream, Topic     string   // names; empty if the user may not read the topic
	From, To          []string // the nodes that lose and gain a replica; one is empty if the replication factor changes
	Step              string   // for display
	BytesLeft         uint64
	Stalled           bool // there has been no progress for a minute
}

// Placement is the reply to GetPlacement.
//
//	nodes: records, moves: records, under-replicated partitions u32
type Placement struct {
	Nodes []NodePlacement
	Moves []Move
	// UnderReplicated counts the partitions that have fewer in-sync replicas than their replication factor.
	UnderReplicated uint32
}

// Append encodes the payload.
func (p *Placement) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *Placement) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *Placement) layout(c *coder) *coder {
	c.records(&p.Nodes, "nodes", func(n *NodePlacement) {
		c.str32(&n.Name, "node name").str32(&n.Zone, "zone").str32(&n.State, "state")
		c.bool(&n.Reachable).u32(&n.Replicas).str32(&n.Obstacle, "obstacle")
	})
	c.records(&p.Moves, "moves", func(m *Move) {
		c.str32(&m.Kind, "kind").u32(&m.StreamID, &m.TopicID, &m.Partition).str32(&m.Stream, "stream name").str32(&m.Topic, "topic name")
		c.nodeNames(&m.From).nodeNames(&m.To).str32(&m.Step, "step").u64(&m.BytesLeft).bool(&m.Stalled)
	})
	return c.u32(&p.UnderReplicated)
}

func (c *coder) nodeNames(names *[]string) *coder {
	return c.list(names, "node names", 4, func(name *string) { c.str32(name, "node name") })
}

// GetTopicPlacement asks which nodes hold the partitions of a topic (9017). Reply: TopicPlacement.
//
//	stream id, topic id
type GetTopicPlacement GetTopic

// Code is CodeGetTopicPlacement.
func (*GetTopicPlacement) Code() Code { return CodeGetTopicPlacement }

// Append encodes the body.
func (g *GetTopicPlacement) Append(dst []byte) []byte { return (*GetTopic)(g).Append(dst) }

// Decode reads the body.
func (g *GetTopicPlacement) Decode(src []byte) error { return (*GetTopic)(g).Decode(src) }

// PartitionPlacement names the nodes that hold a partition.
//
//	id u32, replicas names, adding names, removing names
type PartitionPlacement struct {
	ID       uint32
	Replicas []string
	// Adding and Removing are those of Replicas that a running move adds and removes.
	Adding, Removing []string
}

// TopicPlacement is the reply to GetTopicPlacement.
//
//	replication factor u32, partitions: records
type TopicPlacement struct {
	ReplicationFactor uint32 // the topic's option, or the default for the current number of nodes
	Partitions        []PartitionPlacement
}

// Append encodes the payload.
func (t *TopicPlacement) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *TopicPlacement) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *TopicPlacement) layout(c *coder) *coder {
	return c.u32(&t.ReplicationFactor).records(&t.Partitions, "partitions", func(p *PartitionPlacement) {
		c.u32(&p.ID).nodeNames(&p.Replicas).nodeNames(&p.Adding).nodeNames(&p.Removing)
	})
}

// MoveReplica starts to move a partition's replica from one node to another, or cancels the partition's move (9018). Reply:
// PlacementChange.
//
//	stream id, topic id, partition u32, from str32, to str32, cancel bool
type MoveReplica struct {
	Stream, Topic Identifier
	Partition     uint32
	From, To      string // node names; empty with Cancel
	Cancel        bool
}

// Code is CodeMoveReplica.
func (*MoveReplica) Code() Code { return CodeMoveReplica }

// Append encodes the body.
func (m *MoveReplica) Append(dst []byte) []byte { return m.layout(encoder(dst)).out }

// Decode reads the body.
func (m *MoveReplica) Decode(src []byte) error { return m.layout(decoder(m, src)).err() }

func (m *MoveReplica) layout(c *coder) *coder {
	return c.topicRef(&m.Stream, &m.Topic).u32(&m.Partition).str32(&m.From, "source node").str32(&m.To, "destination node").bool(&m.Cancel)
}

// RemoveNode starts to drain a node, which leaves the cluster when it holds no more replicas (9019). Reply: PlacementChange.
//
//	name str32, dead bool, discard bool, undo bool
type RemoveNode struct {
	Name string
	// Dead declares that the node is down and will not return. Its replicas are rebuilt from the other nodes.
	Dead bool
	// Discard, with Dead, accepts the loss of partitions whose only replica was on the node. They start again empty.
	Discard bool
	// Undo stops the drain and keeps the node.
	Undo bool
}

// Code is CodeRemoveNode.
func (*RemoveNode) Code() Code { return CodeRemoveNode }

// Append encodes the body.
func (n *RemoveNode) Append(dst []byte) []byte { return n.layout(encoder(dst)).out }

// Decode reads the body.
func (n *RemoveNode) Decode(src []byte) error { return n.layout(decoder(n, src)).err() }

func (n *RemoveNode) layout(c *coder) *coder {
	return c.str32(&n.Name, "node name").bool(&n.Dead, &n.Discard, &n.Undo)
}

// DiscardPartition replaces a partition that has lost its replicas by an empty one, and so deletes its messages and offsets (9020). Reply:
// PlacementChange.
//
//	stream id, topic id, partition u32, optionally force bool
type DiscardPartition struct {
	Stream, Topic Identifier
	Partition     uint32
	// Force also deletes what RecoverPartition could save. It is encoded only if it is set.
	Force bool
}

// Code is CodeDiscardPartition.
func (*DiscardPartition) Code() Code { return CodeDiscardPartition }

// Append encodes the body.
func (d *DiscardPartition) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the body.
func (d *DiscardPartition) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *DiscardPartition) layout(c *coder) *coder {
	return c.topicRef(&d.Stream, &d.Topic).u32(&d.Partition).trailingBool(&d.Force)
}

// PlacementChange is the reply to MoveReplica, RemoveNode and DiscardPartition.
//
//	refusal str32
type PlacementChange struct {
	Refusal string // why nothing was changed; empty if the change has started
}

// Append encodes the payload.
func (p *PlacementChange) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *PlacementChange) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *PlacementChange) layout(c *coder) *coder { return c.str32(&p.Refusal, "refusal") }
