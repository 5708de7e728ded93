package route

import (
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
)

// A node with a new address passes on a leadership that it has won, within a few ticks. A Kafka client that was sent to it meanwhile would
// dial its former address, and wait for the connection timeout. Such an interim leader is therefore not named to those clients.

// IsInterimLeader reports whether the partition's leader is about to be replaced by a node that clients are certain to reach.
func (p *Partition) IsInterimLeader(leader uint64) bool { return p.r.isInterimLeader(p, leader) }

// IsInterimLeader is like [Partition.IsInterimLeader].
func (c *Coordinator) IsInterimLeader(leader uint64) bool { return c.r.isInterimLeader(c, leader) }

func (r *Router) isInterimLeader(g placed, leader uint64) bool {
	if leader == 0 || !r.cfg.Peers.Node(leader).HasNewAddress() {
		return false
	}
	mp, exists := g.placement()
	if !exists || mp.Moving() { // a voter that the move drops gets no leadership
		return false
	}
	return slices.ContainsFunc(cluster.NodeIDs(mp.Members), func(voter uint64) bool {
		return r.cfg.Peers.Node(voter).TakesLeadership() && r.InSync(g.GroupID(), leader, voter)
	})
}
