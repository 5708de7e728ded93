package presence

import "slices"

// Forget drops a node that was removed from the cluster, so that it is not pinged any more. It keeps one that a group still names.
func (t *Table) Forget(id uint64) {
	t.nodes = slices.DeleteFunc(t.nodes, func(n *node) bool { return n.id == id && n.shared == 0 && len(n.awake) == 0 })
}
