package broker

import (
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// ReplicaInSync decides on Kafka's in-sync list. Unlike the health check, that asks no node for its readiness, so it leaves out a follower
// that has just restarted. leader is -1 if there is none.
func (b *Broker) ReplicaInSync(id group.ID, leader int32, replica uint8) bool {
	node := cluster.NodeID(replica)
	return b.cfg.Router.InSync(id, uint64(leader+1), node) && (leader == int32(replica) || !b.cfg.Store.JustRestarted(node))
}

// ServesClients reports whether clients should be sent to a node. One with a stalled disk is needed only for the groups that it could
// not hand over.
func (b *Broker) ServesClients(replica uint8) bool {
	node := cluster.NodeID(replica)
	return b.ReplicaAlive(replica) && (!b.cfg.Store.Condition(node).Stalled() || b.cfg.Router.LeadsAny(node))
}

// CountInSync counts the voters of a group that are in sync with its leader.
func (b *Broker) CountInSync(mp metadata.Partition, leader uint64) (n int) {
	for _, replica := range mp.Members {
		if b.cfg.Router.InSync(mp.Group(), leader, cluster.NodeID(replica)) {
			n++
		}
	}
	return n
}
