package metadata

import "github.com/whippetmq/whippet/wire"

// Default replication factors. A default never exceeds the number of active nodes.
const (
	// DefaultFactor applies unless the configuration has another.
	DefaultFactor = 3
	// AllNodes puts a replica on every node.
	AllNodes = maxNodes
)

// ReplicationFactor returns the number of replicas that each partition of a topic is to have now. A nil topic stands for the
// coordinators. Groups that were created on all nodes before the node table existed keep at least that many replicas.
func (c *Catalog) ReplicationFactor(t *Topic) int {
	table := c.table
	if factor, explicit := t.ExplicitFactor(); explicit {
		return factor
	}
	if !table.Seeded() {
		return c.unseededFactor(t)
	}
	factor := max(int(table.defaultFactor), len(table.Metadata.Founders()))
	switch {
	case t != nil && t.defaultFactor != 0:
		factor = int(t.defaultFactor)
	case t != nil:
	case len(c.coordinators) > 0 && c.coordinators[0].Created < table.seeded:
		factor = max(DefaultFactor, factor)
	default:
		factor = max(DefaultFactor, int(table.defaultFactor))
	}
	active := 0
	for i := range table.Nodes {
		if table.Nodes[i].State == NodeActive {
			active++
		}
	}
	return min(factor, active)
}

// unseededFactor returns the present number of replicas, which cannot change without a node table.
func (c *Catalog) unseededFactor(t *Topic) int {
	groups := c.coordinators
	if t != nil {
		groups = t.Partitions
	}
	if len(groups) > 0 {
		return len(groups[0].Members)
	}
	return max(1, len(c.nodes))
}

// ExplicitFactor returns the replication factor that a client set. The topic may be nil.
func (t *Topic) ExplicitFactor() (int, bool) {
	if t == nil {
		return 0, false
	}
	factor := factorOf(t.Explicit)
	return factor, factor > 0
}

// factorOf returns the replication factor among checked options, or 0.
func factorOf(options wire.Options) int {
	value, set := options.Get(OptReplicationFactor)
	if !set {
		return 0
	}
	factor, _ := value.AsUint32()
	return int(factor)
}

// exceedsNodes reports whether options set a replication factor above the number of active nodes. The leader has checked that, but a
// drain may have begun since.
func (c *change) exceedsNodes(options wire.Options) bool {
	factor := factorOf(options)
	return factor > 0 && c.catalog.table.Seeded() && factor > len(c.catalog.table.Active())
}

// checkFactorChange refuses a change of the replication factor that the cluster cannot carry out.
func (m *Machine) checkFactorChange(cmd *Command, t *Topic, p *optionPatch) error {
	_, reset := p.derived.Get(OptReplicationFactor)
	if factorOf(p.explicit) == 0 && !reset {
		return nil
	}
	if !m.current.table.Seeded() && len(m.proposer.members) > 1 {
		return refuseOption(wire.ErrFeatureUnavailable, OptReplicationFactor)
	}
	if err := m.checkLayout(p.explicit); err != nil {
		return err
	}
	return m.reserveFactor(cmd, t, p)
}

// TopicNeedingMoreThan returns a topic whose explicit replication factor exceeds a number of nodes; nil when there is none.
func (c *Catalog) TopicNeedingMoreThan(nodes int) *Topic {
	for t := range c.Topics() {
		if factor, _ := t.ExplicitFactor(); factor > nodes {
			return t
		}
	}
	return nil
}
