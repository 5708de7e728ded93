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
func (p *Placement) Append(dst []byte) []byte {
	dst = appendRecords(dst, p.Nodes, func(dst []byte, n *NodePlacement) []byte {
		dst = appendStr32(appendStr32(appendStr32(dst, n.Name), n.Zone), n.State)
		return appendStr32(le.AppendUint32(appendBool(dst, n.Reachable), n.Replicas), n.Obstacle)
	})
	dst = appendRecords(dst, p.Moves, func(dst []byte, m *Move) []byte {
		dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(appendStr32(dst, m.Kind), m.StreamID), m.TopicID), m.Partition)
		dst = appendNodeNames(appendNodeNames(appendStr32(appendStr32(dst, m.Stream), m.Topic), m.From), m.To)
		return appendBool(le.AppendUint64(appendStr32(dst, m.Step), m.BytesLeft), m.Stalled)
	})
	return le.AppendUint32(dst, p.UnderReplicated)
}

// Decode reads the payload.
func (p *Placement) Decode(src []byte) error {
	r := reader{b: src}
	p.Nodes = readRecords(&r, "nodes", func(r *reader) NodePlacement {
		return NodePlacement{
			Name: r.str32("node name"), Zone: r.str32("zone"), State: r.str32("state"), Reachable: r.bool(), Replicas: r.u32(),
			Obstacle: r.str32("obstacle"),
		}
	})
	p.Moves = readRecords(&r, "moves", func(r *reader) Move {
		return Move{
			Kind: r.str32("kind"), StreamID: r.u32(), TopicID: r.u32(), Partition: r.u32(),
			Stream: r.str32("stream name"), Topic: r.str32("topic name"), From: readNodeNames(r), To: readNodeNames(r),
			Step: r.str32("step"), BytesLeft: r.u64(), Stalled: r.bool(),
		}
	})
	p.UnderReplicated = r.u32()
	return r.err()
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
func (t *TopicPlacement) Append(dst []byte) []byte {
	return appendRecords(le.AppendUint32(dst, t.ReplicationFactor), t.Partitions, func(dst []byte, p *PartitionPlacement) []byte {
		return appendNodeNames(appendNodeNames(appendNodeNames(le.AppendUint32(dst, p.ID), p.Replicas), p.Adding), p.Removing)
	})
}

// Decode reads the payload.
func (t *TopicPlacement) Decode(src []byte) error {
	r := reader{b: src}
	t.ReplicationFactor = r.u32()
	t.Partitions = readRecords(&r, "partitions", func(r *reader) PartitionPlacement {
		return PartitionPlacement{ID: r.u32(), Replicas: readNodeNames(r), Adding: readNodeNames(r), Removing: readNodeNames(r)}
	})
	return r.err()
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
func (m *MoveReplica) Append(dst []byte) []byte {
	dst = le.AppendUint32(m.Topic.Append(m.Stream.Append(dst)), m.Partition)
	return appendBool(appendStr32(appendStr32(dst, m.From), m.To), m.Cancel)
}

// Decode reads the body.
func (m *MoveReplica) Decode(src []byte) error {
	r := reader{b: src}
	*m = MoveReplica{
		Stream: r.ident("stream id"), Topic: r.ident("topic id"), Partition: r.u32(),
		From: r.str32("source node"), To: r.str32("destination node"), Cancel: r.bool(),
	}
	return r.err()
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
func (n *RemoveNode) Append(dst []byte) []byte {
	return appendBool(appendBool(appendBool(appendStr32(dst, n.Name), n.Dead), n.Discard), n.Undo)
}

// Decode reads the body.
func (n *RemoveNode) Decode(src []byte) error {
	r := reader{b: src}
	*n = RemoveNode{Name: r.str32("node name"), Dead: r.bool(), Discard: r.bool(), Undo: r.bool()}
	return r.err()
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
func (d *DiscardPartition) Append(dst []byte) []byte {
	if dst = le.AppendUint32(d.Topic.Append(d.Stream.Append(dst)), d.Partition); d.Force {
		dst = appendBool(dst, true)
	}
	return dst
}

// Decode reads the body.
func (d *DiscardPartition) Decode(src []byte) error {
	r := reader{b: src}
	*d = DiscardPartition{Stream: r.ident("stream id"), Topic: r.ident("topic id"), Partition: r.u32()}
	d.Force = r.left() > 0 && r.bool()
	return r.err()
}

// PlacementChange is the reply to MoveReplica, RemoveNode and DiscardPartition.
//
//	refusal str32
type PlacementChange struct {
	Refusal string // why nothing was changed; empty if the change has started
}

// Append encodes the payload.
func (c *PlacementChange) Append(dst []byte) []byte { return appendStr32(dst, c.Refusal) }

// Decode reads the payload.
func (c *PlacementChange) Decode(src []byte) error {
	r := reader{b: src}
	c.Refusal = r.str32("refusal")
	return r.err()
}

func appendRecords[T any](dst []byte, records []T, encode func([]byte, *T) []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(records)))
	for i := range records {
		dst = appendSized(dst, func(dst []byte) []byte { return encode(dst, &records[i]) })
	}
	return dst
}

// readRecords skips the bytes of each record that decode does not read.
func readRecords[T any](r *reader, what string, decode func(*reader) T) (records []T) {
	for range r.count(what, 4) {
		size := len(r.bytes32(what))
		record := reader{b: r.b[:r.off], off: r.off - size, fail: r.fail}
		records = append(records, decode(&record))
		if record.fail != nil {
			r.setErr(record.fail)
			return nil
		}
	}
	return records
}

// appendNodeNames encodes count u32, and each name as str32.
func appendNodeNames(dst []byte, names []string) []byte {
	dst = le.AppendUint32(dst, uint32(len(names)))
	for _, name := range names {
		dst = appendStr32(dst, name)
	}
	return dst
}

func readNodeNames(r *reader) (names []string) {
	for range r.count("node names", 4) {
		names = append(names, r.str32("node name"))
	}
	return names
}
