package metadata

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/placement"
	"github.com/whippetmq/whippet/wire"
)

// The leader checks two limits before it proposes a command: the partitions of the cluster, and the replicas of partitions on each node.
// Apply checks neither, so existing partitions always open. Coordinators do not count.

// demand is what a command adds.
type demand struct {
	partitions int
	replicas   placement.Load
}

func (d *demand) add(other *demand) {
	d.partitions += other.partitions
	for id, n := range other.replicas {
		d.replicas[id] += n
	}
}

// demandOf returns the demand of n new partitions. A client's lists, if there are any, replace the layout.
func demandOf(n uint32, l *layout, lists ReplicaLists) *demand {
	d := &demand{partitions: int(n)}
	members := l.members
	if len(lists) > 0 {
		members = lists
	}
	for i := range int(n) {
		d.replicas.Add(members[i%len(members)], 1)
	}
	return d
}

// ReplicaLimit is [Config.ReplicaLimit]. It may be called from any goroutine.
func (m *Machine) ReplicaLimit(node uint8) int {
	if m.cfg.ReplicaLimit == nil {
		return 0
	}
	return m.cfg.ReplicaLimit(node)
}

// outlook is a catalog with the load of its nodes.
type outlook struct {
	*Catalog
	load *replicaLoad
}

// outlook belongs to the goroutine that runs the group.
func (m *Machine) outlook() outlook { return outlook{m.current, &m.load} }

func (m *Machine) capacity(o outlook) *placement.Capacity {
	return o.load.update(o.Catalog).capacity(m.ReplicaLimit)
}

// reserve refuses a command that exceeds a limit, and otherwise counts its demand until it is applied. Proposed commands may still fail,
// so one that lacks only what they have reserved is told to retry.
func (m *Machine) reserve(cmd *Command, d *demand) error {
	err := m.checkDemand(m.outlook(), d)
	if err != nil {
		return err
	}
	var pending demand
	for _, other := range m.reserved {
		pending.add(other)
	}
	if m.checkDemand(m.outlook(), d.after(&pending)) != nil {
		return replica.ErrNotAdmitted
	}
	m.reserved[cmd] = d
	return nil
}

// after returns d together with those parts of an earlier demand that compete with it.
func (d *demand) after(earlier *demand) *demand {
	sum := *d
	if d.partitions > 0 {
		sum.partitions += earlier.partitions
	}
	for id, n := range d.replicas {
		if n > 0 {
			sum.replicas[id] += earlier.replicas[id]
		}
	}
	return &sum
}

func (m *Machine) checkDemand(o outlook, d *demand) error {
	const code = command.ErrPartitionsLimitReached
	limit := m.cfg.PartitionsMax
	if limit > 0 && d.partitions > 0 && o.PartitionCount()+d.partitions > limit {
		return &StatusError{Code: code, Cause: command.Refusef(code,
			"the cluster has %d partitions, and %d more would exceed its limit of %d: delete topics, or raise metadata.partitions_max",
			o.PartitionCount(), d.partitions, limit)}
	}
	shortage := o.ExplainShortage(m.capacity(o), &d.replicas)
	if shortage != "" {
		return &StatusError{Code: code, Cause: &wire.Refusal{Code: code, Reason: shortage}}
	}
	return nil
}

// Capacity counts the replicas of all partitions.
func (c *Catalog) Capacity(limit func(node uint8) int) *placement.Capacity {
	return new(replicaLoad).update(c).capacity(limit)
}

// ExplainShortage names a node that lacks the memory for its added replicas, and the remedies. It returns "" if there is none.
func (c *Catalog) ExplainShortage(capacity *placement.Capacity, added *placement.Load) string {
	id, found := capacity.Overflow(added)
	if !found {
		return ""
	}
	name := fmt.Sprint(id)
	if n := c.table.Node(id); n != nil {
		name = n.Name
	}
	remedies := fmt.Sprintf("give it more memory (%d KiB per replica), add nodes, or delete topics", memory.ReplicaBytes>>10)
	if capacity.Outgoing[id] > 0 {
		remedies = fmt.Sprintf("wait for its outgoing moves (%d), %s", capacity.Outgoing[id], remedies)
	}
	return fmt.Sprintf("node %s has memory for %d partition replicas; it holds %d and would get %d more: %s",
		name, capacity.Limit(id), capacity.Held(id), added[id], remedies)
}

// CheckPartitions returns the refusal that the leader would give n more partitions of a topic, for a request that only validates. The
// topic is nil if it is new. It may be called from any goroutine.
func (m *Machine) CheckPartitions(t *Topic, n uint32, factor int, lists ReplicaLists) error {
	o := outlook{m.Catalog(), new(replicaLoad)}
	var existing []Partition
	if t != nil {
		existing = t.Partitions
	}
	l := m.planGroups(o, "", existing, n, factor)
	return RefusalOf(m.checkDemand(o, demandOf(n, &l, lists)))
}

// reserveFactor refuses a replication factor for which the nodes lack the memory. The controller adds the replicas later, and stops at the
// limits if other commands have used up the capacity by then.
func (m *Machine) reserveFactor(cmd *Command, t *Topic, p *optionPatch) error {
	if t == nil || !m.current.table.Seeded() {
		return nil
	}
	next := *t
	p.apply(&next)
	factor := m.current.ReplicationFactor(&next)
	if factor <= m.current.ReplicationFactor(t) {
		return nil
	}
	capacity := m.capacity(m.outlook())
	active := m.current.table.Active()
	d := new(demand)
	for _, partition := range t.Partitions {
		capacity.Spread(&d.replicas, factor, active, partition.Holders(), partition.Target())
	}
	return m.reserve(cmd, d)
}

// precheck refuses an operator's move to a node that lacks the memory. The controller's own plans respect the limits, and a discarded
// partition must be replaced in any case.
func (o *SetTargets) precheck(m *Machine, cmd *Command) error {
	if !slices.ContainsFunc(o.Targets, func(t Target) bool { return t.Manual }) {
		return nil
	}
	d := new(demand)
	for _, t := range o.Targets {
		p, ok := t.applicable(m.current)
		if ok && t.Group.IsPartition() && !t.Discard {
			d.replicas.Add(slices.DeleteFunc(slices.Clone(t.Voters), p.Holds), 1)
		}
	}
	return m.reserve(cmd, d)
}
