package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// Kafka's clients list a partition's replicas in an order of their choice, the preferred primary first, and compare it with what they
// read back. Only the first has a meaning here.

// Replicas returns the members in the order that Kafka's clients see. The caller owns the list.
func (p Partition) Replicas() []uint8 { return p.arrange(p.Members, p.Preferred) }

// TargetReplicas is [Partition.Replicas] after the current move.
func (p Partition) TargetReplicas() []uint8 { return p.arrange(p.Target(), p.TargetPreferred()) }

// arrange puts sorted nodes into the stored order if that has the same nodes, and rotates them to begin with first.
func (p Partition) arrange(nodes []uint8, first uint8) []uint8 {
	if order := []uint8(p.order); len(order) > 0 && slices.Equal(sortedNodes(order), nodes) {
		nodes = order
	}
	at := max(0, slices.Index(nodes, first))
	return slices.Concat(nodes[at:], nodes[:at])
}

func sortedNodes(nodes []uint8) []uint8 { return slices.Sorted(slices.Values(nodes)) }

// replicaOrder reads a list of distinct nodes.
func (r *reader) replicaOrder() []uint8 {
	order := r.bytes()
	if r.OK() && (len(order) == 0 || len(slices.Compact(sortedNodes(order))) != len(order)) {
		r.Failf("replica list %v", order)
	}
	return order
}

// ReplicaLists has the nodes of each new partition as a client chose them. Empty = the leader chooses.
type ReplicaLists [][]uint8

// append must write the end of a body. It writes nothing for empty lists, so that older nodes can read the body.
func (l ReplicaLists) append(dst []byte) []byte {
	for _, nodes := range l {
		dst = appendBytes(dst, nodes)
	}
	return dst
}

func (r *reader) replicaLists() (l ReplicaLists) {
	for r.OK() && len(r.Rest()) > 0 {
		l = append(l, r.replicaOrder())
	}
	return l
}

// fit reports whether each of n partitions gets factor replicas on active nodes.
func (l ReplicaLists) fit(n uint32, factor int, active []uint8) bool {
	inactive := func(node uint8) bool { return !slices.Contains(active, node) }
	return len(l) == int(n) && !slices.ContainsFunc(l, func(nodes []uint8) bool {
		return len(nodes) != factor || slices.ContainsFunc(nodes, inactive)
	})
}

// checkReplicaLists refuses lists that the cluster cannot honour.
func (m *Machine) checkReplicaLists(l ReplicaLists, n uint32, factor int) error {
	if len(l) > 0 && !l.fit(n, factor, m.activeNodes(m.current)) {
		return &StatusError{Code: wire.ErrInvalidReplicationFactor}
	}
	return nil
}

// canImpose repeats the leader's check of the nodes, since a drain may have begun in the meantime.
func (c *change) canImpose(l ReplicaLists, n uint32) bool {
	if len(l) == 0 || !c.catalog.table.Seeded() {
		return len(l) == 0 || len(l) == int(n)
	}
	return l.fit(n, len(l[0]), c.catalog.table.Active())
}

// impose replaces the placement of new partitions, which are not published yet. They are pinned, as after an operator's move.
func (c *change) impose(l ReplicaLists, added []Partition) {
	for i, nodes := range l {
		p := &added[i]
		c.preferred[p.Preferred]--
		p.Members, p.Preferred, p.order, p.pinned = sortedNodes(nodes), nodes[0], string(nodes), c.index
		c.preferred[p.Preferred]++
	}
}
