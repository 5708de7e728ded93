package metadata

import (
	"hash/fnv"
	"iter"

	"github.com/whippetmq/whippet/wire"
)

// CoordinatorCount is the number of Raft groups that hold Kafka consumer groups. It can never change: see [CoordinatorOf].
const CoordinatorCount = 16

// CoordinatorOf returns the number of a consumer group's coordinator.
func CoordinatorOf(group string) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(group)) // it never fails
	return int(h.Sum32() % CoordinatorCount)
}

// Coordinators returns the coordinators, which are placed like partitions and belong to no topic. There are none before their first
// use, and they are never deleted.
func (c *Catalog) Coordinators() []Partition { return c.coordinators }

// Replicated yields the placement of all Raft groups but the metadata: the partitions, then the coordinators.
func (c *Catalog) Replicated() iter.Seq[Partition] {
	return func(yield func(Partition) bool) {
		for _, p := range c.Partitions() {
			if !yield(p) {
				return
			}
		}
		for _, p := range c.coordinators {
			if !yield(p) {
				return
			}
		}
	}
}

// createCoordinators is the body of [OpCreateCoordinators]. It is empty in the command, and filled in by the leader.
type createCoordinators struct{ layout }

func (o *createCoordinators) decode(r *reader) {
	if r.Offset() > 0 || len(r.Rest()) > 0 { // an entry always has the layout, after its header
		o.layout.decode(r)
	}
}

func (o *createCoordinators) precheck(m *Machine, _ *Command) error {
	o.layout = m.proposer.onAllNodes()
	if m.current.table.Seeded() {
		o.layout = m.planGroups(m.outlook(), "", nil, CoordinatorCount, m.current.ReplicationFactor(nil))
	}
	return nil
}

// apply succeeds if the coordinators exist already: the first clients race each other.
func (o *createCoordinators) apply(c *change) wire.ErrorCode {
	if c.catalog.coordinators == nil {
		c.catalog.coordinators = o.place(nil, CoordinatorCount, new([256]uint32), c.index, c.time)
		c.changed = true
	}
	return 0
}

func (c *Catalog) appendCoordinators(dst []byte) []byte {
	dst = appendFlag(dst, c.coordinators != nil)
	for _, p := range c.coordinators {
		dst = appendBytes(append(le.AppendUint64(le.AppendUint64(dst, p.CreatedAt), p.Created), p.Preferred), p.Members)
		if c.Supports(v10Elastic) {
			dst = p.appendAssignment(dst)
		}
	}
	return dst
}

func (d *restored) coordinators(r *reader) {
	if !r.Flag() {
		return
	}
	for id := range uint32(CoordinatorCount) {
		d.catalog.coordinators = append(d.catalog.coordinators, Partition{
			ID: id, CreatedAt: r.U64(), Created: d.entry(r, r.U64()), Preferred: r.U8(), Members: r.replicas("members"),
		})
		if d.catalog.Supports(v10Elastic) {
			d.assignment(r, &d.catalog.coordinators[id])
		}
	}
}
