package broker

import "github.com/whippetmq/whippet/internal/base/health"

// Faults returns this node's condition.
func (b *Broker) Faults() health.Condition { return b.cfg.Store.Condition(b.cfg.Peers.Self()) }

// NodeFaults is the condition of a node.
type NodeFaults struct {
	Name      string
	Condition health.Condition
}

// NodeFaults returns the conditions of this node, and then of the others.
func (b *Broker) NodeFaults() (all []NodeFaults) {
	peers := b.cfg.Peers
	for _, node := range append([]uint64{peers.Self()}, peers.Others()...) {
		all = append(all, NodeFaults{peers.Name(node), b.cfg.Store.Condition(node)})
	}
	return all
}
