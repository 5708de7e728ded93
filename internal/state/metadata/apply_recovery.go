package metadata

import (
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/wire"
)

// RecoverySource is the kind of copy from which a group is recovered.
type RecoverySource uint8

// The sources of a recovery.
const (
	FromNothing RecoverySource = iota
	FromLog
	FromObjects
)

// RecoveryPlan says how a node builds the first replica of a recovered group.
type RecoveryPlan struct {
	Node   uint8
	Source RecoverySource
	// LogEpoch names the node's replica that has the log, and LogIndex is the last entry that was found in it.
	LogEpoch, LogIndex uint64
	// Next is the offset at which the source ends in a purge generation, and Resume that of the first new message. The offsets in between
	// may have belonged to lost messages, and stay unused.
	Generation, Next, Resume uint64
	// Current means that nothing was committed after the end of the source.
	Current bool
}

func (p *RecoveryPlan) append(dst []byte) []byte {
	dst = append(dst, p.Node, uint8(p.Source))
	for _, v := range [...]uint64{p.LogEpoch, p.LogIndex, p.Generation, p.Next, p.Resume} {
		dst = le.AppendUint64(dst, v)
	}
	return appendFlag(dst, p.Current)
}

func (r *reader) recoveryPlan() RecoveryPlan {
	p := RecoveryPlan{r.U8(), RecoverySource(r.U8()), r.U64(), r.U64(), r.U64(), r.U64(), r.U64(), r.Flag()}
	if p.Source > FromObjects || p.Resume < p.Next || p.Node == membership.MaxNode {
		r.Failf("invalid recovery plan %+v", p)
	}
	return p
}

// Recovery is the latest recovery of a group. It is immutable.
type Recovery struct {
	RecoveryPlan

	// Index is that of its entry, and the epoch of the replica that it created. Replicas of earlier epochs are superseded.
	Index uint64
	Time  uint64 // µs since 1970
	// Pending is set until that replica has led the group. Afterwards the source is outdated, and must not be used again.
	Pending bool
}

// Recovery returns nil for a group that was never recovered.
func (p Partition) Recovery() *Recovery {
	if p.assigned == nil {
		return nil
	}
	return p.assigned.recovery
}

func (v *Recovery) append(dst []byte) []byte {
	return appendFlag(le.AppendUint64(le.AppendUint64(v.RecoveryPlan.append(dst), v.Index), v.Time), v.Pending)
}

func (d *restored) recovery(r *reader) *Recovery {
	return &Recovery{RecoveryPlan: r.recoveryPlan(), Index: d.entry(r, r.U64()), Time: r.U64(), Pending: r.Flag()}
}

// RecoverGroup is the body of [OpRecoverGroup]. It replaces all replicas of a group by one with a new raft ID, so no former replica can
// exchange messages with it or its later peers. The group keeps its ID, and with it its objects and the offsets of Kafka's groups.
type RecoverGroup struct {
	Group GroupRef
	Epoch uint64 // that the group must have
	Term  uint64 // the highest one that a copy has shown
	Plan  RecoveryPlan
}

// Append encodes the body of the command.
func (o *RecoverGroup) Append(dst []byte) []byte { return o.append(dst) }

func (o *RecoverGroup) append(dst []byte) []byte {
	return o.Plan.append(le.AppendUint64(le.AppendUint64(o.Group.append(dst), o.Epoch), o.Term))
}

func (o *RecoverGroup) decode(r *reader) {
	if *o = (RecoverGroup{r.groupRef(), r.U64(), r.U64(), r.recoveryPlan()}); o.Group == MetadataRef {
		r.Failf("the metadata group cannot be recovered")
	}
}

func (o *RecoverGroup) apply(c *change) wire.ErrorCode {
	p, ok := c.catalog.Lookup(o.Group)
	node := o.Plan.Node
	if !ok || p.Epoch() != o.Epoch || c.catalog.table.Seeded() && c.catalog.table.Node(node) == nil {
		return wire.ErrTransientNotAccepted
	}
	sole := []uint64{raftID(c.index, node)}
	// As a move, it keeps the controller from adding replicas before the first one runs.
	p.assigned = &assignment{
		Assignment: membership.Assignment{Epoch: c.index, Voters: sole, Replicas: sole},
		founders:   p.Founders(), started: c.time, moving: true, preferred: node,
		recovery: &Recovery{RecoveryPlan: o.Plan, Index: c.index, Time: c.time, Pending: true},
	}
	p.firstTerm = max(c.termAfter(p), uint32(min(o.Term, maxFirstTerm-minElections))+minElections)
	p.Members, p.Preferred, p.order = []uint8{node}, node, ""
	edit := groupEditor{change: c}
	edit.put(o.Group, p)
	return 0
}
