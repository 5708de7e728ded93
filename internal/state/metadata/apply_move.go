package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// SetTargets is the body of [OpSetTargets]. Targets that are stale or impossible are skipped, since the controller plans them again. The
// operation fails if a Manual one is.
type SetTargets struct{ Targets []Target }

// Target is the desired placement of one group. To cancel a move, set the group's Members as its target.
type Target struct {
	Group GroupRef
	// Epoch is the epoch that the group must have.
	Epoch uint64
	// Voters are in ascending order. For a group that is not moving, its Members change only the preferred primary.
	Voters []uint8
	// Preferred is the preferred primary, one of Voters.
	Preferred uint8
	// Manual marks an operator's decision: see [NodeTable.Pinned].
	Manual bool
	// Discard replaces the group by an empty one on Voters. Its messages and offsets are lost.
	Discard bool
	// Order lists Voters as a Kafka client did. Either all targets of an operation have one, or none.
	Order []uint8
}

// Append encodes the body of the command.
func (o *SetTargets) Append(dst []byte) []byte { return o.append(dst) }

func (o *SetTargets) append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(o.Targets)))
	for _, t := range o.Targets {
		dst = appendBytes(le.AppendUint64(t.Group.append(dst), t.Epoch), t.Voters)
		dst = appendFlag(appendFlag(append(dst, t.Preferred), t.Manual), t.Discard)
	}
	for _, t := range o.Targets {
		if len(t.Order) > 0 {
			dst = appendBytes(dst, t.Order)
		}
	}
	return dst
}

func (o *SetTargets) decode(r *reader) {
	for i, n := 0, r.count(36); i < n && r.OK(); i++ {
		t := Target{Group: r.groupRef(), Epoch: r.U64(), Voters: r.replicas("voters"), Preferred: r.U8(), Manual: r.Flag(), Discard: r.Flag()}
		if !slices.Contains(t.Voters, t.Preferred) || t.Discard && t.Group == MetadataRef {
			r.Failf("invalid target for group %v", t.Group.Group())
		}
		o.Targets = append(o.Targets, t)
	}
	if len(r.Rest()) > 0 {
		for i := range o.Targets {
			o.Targets[i].Order = r.replicaOrder()
		}
	}
}

// applicable returns the group that a target is for, unless the target is stale or adds a node that is not active.
func (t *Target) applicable(cat *Catalog) (Partition, bool) {
	p, ok := cat.Lookup(t.Group)
	if !ok || p.Epoch() != t.Epoch {
		return p, false
	}
	return p, !slices.ContainsFunc(t.Voters, func(id uint8) bool {
		n := cat.table.Node(id)
		return n == nil || n.State != NodeActive && (t.Discard || !slices.Contains(p.Members, id) && !slices.Contains(p.Target(), id))
	})
}

func (o *SetTargets) apply(c *change) wire.ErrorCode {
	for i := range o.Targets {
		if _, ok := o.Targets[i].applicable(&c.catalog); !ok && o.Targets[i].Manual {
			return wire.ErrTransientNotAccepted
		}
	}
	edit := groupEditor{change: c}
	for i := range o.Targets {
		t := &o.Targets[i]
		p, ok := t.applicable(&c.catalog)
		if !ok || p.Epoch() == c.index {
			continue
		}
		switch {
		case t.Discard:
			// A group ID is derived from the creation index and the partition ID, so an entry can create one group per partition ID.
			if slices.Contains(edit.recreated, p.ID) {
				continue
			}
			edit.recreated = append(edit.recreated, p.ID)
			p = Partition{
				ID: p.ID, CreatedAt: c.time, Created: c.index, Preferred: t.Preferred, Members: t.Voters, firstTerm: c.termAfter(p),
				Mirrored: p.Mirrored,
			}
		case !p.Moving() && slices.Equal(t.Voters, p.Members):
			p.Preferred = t.Preferred
		case t.Group == MetadataRef:
			p = p.retarget(t.Voters, c.catalog.table.learners(t.Voters), t.Preferred, c.index, c.time)
		default:
			p = p.retarget(t.Voters, nil, t.Preferred, c.index, c.time)
			if slices.Contains(p.Members, t.Preferred) {
				p.Preferred = t.Preferred // leadership leaves a source before its replica does
			}
		}
		if t.Manual {
			p.pinned = c.index
		}
		if len(t.Order) > 0 && t.Group.IsPartition() && c.catalog.Supports(v11AssignedReplicas) {
			p.order = string(t.Order)
		}
		edit.put(t.Group, p)
	}
	return 0
}

// learners returns the nodes that are not among the voters of the metadata group.
func (t *NodeTable) learners(voters []uint8) []uint8 {
	return t.ids(func(n *Node) bool { return !slices.Contains(voters, n.ID) })
}

// FinishMoves is the body of [OpFinishMoves]. Moves whose group has another epoch by now are skipped.
type FinishMoves struct{ Moves []FinishedMove }

// FinishedMove reports that a group has reached the target of an epoch.
type FinishedMove struct {
	Group GroupRef
	Epoch uint64
}

// Append encodes the body of the command.
func (o *FinishMoves) Append(dst []byte) []byte { return o.append(dst) }

func (o *FinishMoves) append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(o.Moves)))
	for _, m := range o.Moves {
		dst = le.AppendUint64(m.Group.append(dst), m.Epoch)
	}
	return dst
}

func (o *FinishMoves) decode(r *reader) {
	for range r.count(28) {
		o.Moves = append(o.Moves, FinishedMove{Group: r.groupRef(), Epoch: r.U64()})
	}
}

func (o *FinishMoves) apply(c *change) wire.ErrorCode {
	edit := groupEditor{change: c}
	for _, m := range o.Moves {
		if p, ok := c.catalog.Lookup(m.Group); ok && p.Moving() && p.Epoch() == m.Epoch {
			edit.put(m.Group, p.finishMove())
		}
	}
	return 0
}

// groupEditor replaces groups in the catalog of a change. It copies each topic's partitions once.
type groupEditor struct {
	*change
	copied    map[*Topic]bool
	recreated []uint32 // partition IDs
}

// put replaces a group that exists.
func (e *groupEditor) put(g GroupRef, p Partition) {
	e.changed = true
	switch {
	case g == MetadataRef:
		e.editTable().Metadata = p
	case !g.IsPartition():
		e.catalog.coordinators = slices.Clone(e.catalog.coordinators)
		e.catalog.coordinators[g.Partition] = p
	default:
		t := e.editTopic(g)
		e.preferred[t.Partitions[g.Partition].Preferred]--
		e.preferred[p.Preferred]++
		t.Partitions[g.Partition] = p
		if p.Created != g.Created {
			t.Kafka.shrunk = e.index // offsets start again, so Kafka clients must see another topic ID
		}
	}
}

func (e *groupEditor) editTopic(g GroupRef) *Topic {
	s := e.catalog.StreamByID(g.Stream)
	t := s.TopicByID(g.Topic)
	if e.copied[t] {
		return t
	}
	next := *t
	next.Partitions = slices.Clone(t.Partitions)
	e.putStream(s.with(&next))
	if e.copied == nil {
		e.copied = map[*Topic]bool{}
	}
	e.copied[&next] = true
	return &next
}
