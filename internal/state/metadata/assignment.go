package metadata

import (
	"iter"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// The catalog holds the desired placement of each raft group; the group's own log holds its actual membership. A [Partition] without an
// assignment is as it was created: its Members are its founders, and their raft IDs have epoch 0.

// assignment is the placement of a group that has had a target. Immutable.
type assignment struct {
	membership.Assignment
	founders []uint8
	started  uint64 // when the target was set, µs since 1970
	moving   bool   // the group has not reported reaching the target
	// preferred becomes the preferred primary when the move finishes.
	preferred uint8
	recovery  *Recovery // nil = none
}

const (
	noStream   = math.MaxUint32 // GroupRef.Stream of a group that belongs to no topic
	metadataID = math.MaxUint32 // Partition.ID of the metadata group
)

// GroupRef identifies a raft group in the catalog: a partition, a coordinator or the metadata group.
type GroupRef struct {
	Stream, Topic, Partition uint32
	// Created is the log index of its creation: a later partition with the same numbers is another group.
	Created uint64
}

// MetadataRef identifies the metadata group.
var MetadataRef = GroupRef{Stream: noStream, Partition: metadataID}

// Ref identifies a partition of the topic.
func (t *Topic) Ref(p Partition) GroupRef {
	return GroupRef{Stream: t.Stream, Topic: t.ID, Partition: p.ID, Created: p.Created}
}

// CoordinatorRef identifies one of [Catalog.Coordinators].
func CoordinatorRef(p Partition) GroupRef {
	return GroupRef{Stream: noStream, Partition: p.ID, Created: p.Created}
}

// Group returns the ID of the raft group.
func (g GroupRef) Group() replica.GroupID {
	return Partition{ID: g.Partition, Created: g.Created}.Group()
}

// IsPartition reports whether the group belongs to a topic.
func (g GroupRef) IsPartition() bool { return g.Stream != noStream }

func (g GroupRef) append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, g.Stream), g.Topic), g.Partition), g.Created)
}

func (r *reader) groupRef() GroupRef {
	return GroupRef{Stream: r.U32(), Topic: r.U32(), Partition: r.U32(), Created: r.U64()}
}

// Lookup finds the placement of a group. It does not find the metadata group before the node table is seeded.
func (c *Catalog) Lookup(g GroupRef) (Partition, bool) {
	var p Partition
	var ok bool
	switch {
	case g.IsPartition():
		p, ok = c.Partition(g.Stream, g.Topic, g.Partition)
	case g == MetadataRef:
		p, ok = c.table.Metadata, c.table.Seeded()
	case uint64(g.Partition) < uint64(len(c.coordinators)):
		p, ok = c.coordinators[g.Partition], true
	}
	if !ok || p.Created != g.Created {
		return Partition{}, false
	}
	return p, true
}

// Assignments is [Catalog.Replicated] with the reference of each group.
func (c *Catalog) Assignments() iter.Seq2[GroupRef, Partition] {
	return func(yield func(GroupRef, Partition) bool) {
		for t, p := range c.Partitions() {
			if !yield(t.Ref(p), p) {
				return
			}
		}
		for _, p := range c.coordinators {
			if !yield(CoordinatorRef(p), p) {
				return
			}
		}
	}
}

// Founders returns the nodes that the group was created on, which are its voters at log index 0.
func (p Partition) Founders() []uint8 {
	if p.assigned == nil {
		return p.Members
	}
	return p.assigned.founders
}

// Assignment returns the desired membership in raft IDs. It is the zero value for a group that is as it was created.
func (p Partition) Assignment() membership.Assignment {
	if p.assigned == nil {
		return membership.Assignment{}
	}
	return p.assigned.Assignment
}

// AssignmentOf returns the assignment of a group, with the replicas whose nodes were declared dead. A node that has left the table counts
// as dead: it holds a learner of the metadata until the move that follows its removal has finished, but it never answers again.
func (t *NodeTable) AssignmentOf(p Partition) membership.Assignment {
	a := p.Assignment()
	a.TableIndex = t.Index
	for _, node := range p.Holders() {
		if n := t.Node(node); n == nil && t.Seeded() || n != nil && n.Dead {
			id, _ := p.RaftID(node)
			a.Dead = append(a.Dead, id)
		}
	}
	return a
}

// HasDead reports whether a node was declared dead.
func (t *NodeTable) HasDead() bool { return t.find(func(n *Node) bool { return n.Dead }) != nil }

// Epoch returns the log index of the latest target, or 0 for a group that is as it was created.
func (p Partition) Epoch() uint64 {
	if p.assigned == nil {
		return 0
	}
	return p.assigned.Epoch
}

// Moving reports whether the group has a target that [OpFinishMoves] has not confirmed.
func (p Partition) Moving() bool { return p.assigned != nil && p.assigned.moving }

// MoveStarted returns when the latest target was set, in µs since 1970, or 0 if there was none.
func (p Partition) MoveStarted() uint64 {
	if p.assigned == nil {
		return 0
	}
	return p.assigned.started
}

// RaftID returns the raft ID of the replica on a node, and false if the node is to have none.
func (p Partition) RaftID(node uint8) (uint64, bool) {
	if p.assigned == nil {
		if slices.Contains(p.Members, node) {
			return raftID(0, node), true
		}
		return 0, false
	}
	for _, id := range p.assigned.Replicas {
		if nodeOf(id) == node {
			return id, true
		}
	}
	return 0, false
}

// Holds reports whether a node must keep a replica: it is a member, a learner, or the source or destination of a move.
func (p Partition) Holds(node uint8) bool {
	_, ok := p.RaftID(node)
	return ok
}

// Holders returns the nodes that must keep a replica, in ascending order.
func (p Partition) Holders() []uint8 {
	if p.assigned == nil || !p.assigned.moving && len(p.assigned.Learners) == 0 {
		return p.Members
	}
	return nodesOf(p.assigned.Replicas)
}

// Target returns the desired voters, in ascending order. They equal Members unless the group is moving.
func (p Partition) Target() []uint8 {
	if !p.Moving() {
		return p.Members
	}
	return nodesOf(p.assigned.Voters)
}

// TargetPreferred returns the preferred primary after the current move.
func (p Partition) TargetPreferred() uint8 {
	if !p.Moving() {
		return p.Preferred
	}
	return p.assigned.preferred
}

// Pinned reports whether automatic balancing must leave a group alone: an operator placed it, or it is older than the node table. That
// lasts until the active nodes or their zones change.
func (t *NodeTable) Pinned(p Partition) bool {
	return p.pinned > t.reshaped || t.reshaped == 0 && p.Created < t.seeded
}

func raftID(epoch uint64, node uint8) uint64 { return membership.ID(epoch, uint64(node)+1) }
func nodeOf(raftID uint64) uint8             { return uint8(membership.Node(raftID) - 1) }

func nodesOf(raftIDs []uint64) []uint8 {
	nodes := make([]uint8, len(raftIDs))
	for i, id := range raftIDs {
		nodes[i] = nodeOf(id)
	}
	slices.Sort(nodes)
	return nodes
}

// retarget returns the group with a new target. A node that still keeps a replica keeps its raft ID.
func (p Partition) retarget(voters, learners []uint8, preferred uint8, index, time uint64) Partition {
	a := &assignment{Assignment: membership.Assignment{Epoch: index}, founders: p.Founders(), started: time, moving: true,
		preferred: preferred, recovery: p.Recovery()}
	for _, node := range p.Holders() {
		id, _ := p.RaftID(node)
		a.Replicas = append(a.Replicas, id)
	}
	assign := func(nodes []uint8) (ids []uint64) {
		for _, node := range nodes {
			id, held := p.RaftID(node)
			if !held {
				id = raftID(index, node)
				a.Replicas = append(a.Replicas, id)
			}
			ids = append(ids, id)
		}
		return ids
	}
	a.Voters, a.Learners = assign(voters), assign(learners)
	p.assigned = a
	return p
}

// finishMove returns the group as it is once it has reached its target.
func (p Partition) finishMove() Partition {
	a := *p.assigned
	a.Replicas, a.moving = slices.Concat(a.Voters, a.Learners), false
	if a.recovery != nil {
		a.recovery = new(*a.recovery)
		a.recovery.Pending = false
	}
	p.Members, p.Preferred, p.assigned = nodesOf(a.Voters), a.preferred, &a
	return p
}

// appendAssignment writes what a group has in a checkpoint from version 10.
func (p *Partition) appendAssignment(dst []byte) []byte {
	dst = p.appendOptionalFields(dst)
	a := p.assigned
	if dst = appendFlag(dst, a != nil); a == nil {
		return dst
	}
	dst = appendBytes(le.AppendUint64(le.AppendUint64(dst, a.Epoch), a.started), a.founders)
	dst = append(appendFlag(dst, a.moving), a.preferred)
	for _, ids := range [...][]uint64{a.Voters, a.Learners, a.Replicas} {
		dst = le.AppendUint32(dst, uint32(len(ids)))
		for _, id := range ids {
			dst = le.AppendUint64(dst, id)
		}
	}
	return dst
}

func (d *restored) assignment(r *reader, p *Partition) {
	recovery := d.optionalFields(r, p)
	if !r.Flag() {
		if recovery != nil {
			r.Failf("recovery without an assignment")
		}
		return
	}
	a := &assignment{Assignment: membership.Assignment{Epoch: d.entry(r, r.U64())}, started: r.U64(), founders: r.replicas("founders"),
		moving: r.Flag(), preferred: r.U8(), recovery: recovery}
	for _, ids := range [...]*[]uint64{&a.Voters, &a.Learners, &a.Replicas} {
		for range r.count(8) {
			*ids = append(*ids, r.U64())
		}
	}
	if err := a.Validate(); r.OK() && (err != nil || a.Epoch == 0) {
		r.Failf("assignment of epoch %d: %v", a.Epoch, err)
	}
	p.assigned = a
}
