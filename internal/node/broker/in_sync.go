package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ReplicaInSync decides on Kafka's in-sync list. Unlike the health check, that asks no node for its readiness, so it leaves out a follower
// that has just restarted.
func (b *Broker) ReplicaInSync(id group.ID, leader int32, replica uint8) bool {
	return b.keepsUp(id, leader, replica) && (leader == int32(replica) || !b.cfg.Store.JustRestarted(cluster.NodeID(replica)))
}

// keepsUp is [route.Router.InSync] for replica IDs. leader is -1 if there is none.
func (b *Broker) keepsUp(id group.ID, leader int32, replica uint8) bool {
	return b.cfg.Router.InSync(id, uint64(leader+1), cluster.NodeID(replica))
}

// ServesClients reports whether clients should be sent to a node. One with a stalled disk is needed only for the groups that it could
// not hand over.
func (b *Broker) ServesClients(replica uint8) bool {
	node := cluster.NodeID(replica)
	return b.ReplicaAlive(replica) && (!b.cfg.Store.Condition(node).Stalled() || b.cfg.Router.LeadsAny(node))
}

// DescribeReplicas is replicaState by what this node knows.
func (b *Broker) DescribeReplicas(mp metadata.Partition, leader int32) wire.KafkaPartition {
	return replicaState(mp, leader, b.ReplicaAlive, func(replica uint8) bool { return b.keepsUp(mp.Group(), leader, replica) })
}

// underReplicated counts the partitions and coordinators that have fewer in-sync replicas than their replication factor.
func (b *Broker) underReplicated(cat *metadata.Catalog) (n uint32) {
	for t, mp := range cat.Partitions() {
		if b.countInSync(mp, b.partition(t, mp).Leader().Leader) < cat.ReplicationFactor(t) {
			n++
		}
	}
	for _, mp := range cat.Coordinators() {
		if b.countInSync(mp, b.cfg.Router.Coordinator(mp).Leader().Leader) < cat.ReplicationFactor(nil) {
			n++
		}
	}
	return n
}

func (b *Broker) countInSync(mp metadata.Partition, leader uint64) (n int) {
	for _, replica := range mp.Members {
		if b.cfg.Router.InSync(mp.Group(), leader, cluster.NodeID(replica)) {
			n++
		}
	}
	return n
}

// faultFindings explains this node's condition.
func (b *Broker) faultFindings(context.Context) (found []finding) {
	for _, f := range []struct {
		faults  health.Condition
		problem string
	}{
		{health.DiskHung | health.DiskSlow, "the disk hangs, or is far slower than those of the other nodes: check it, or replace the node"},
		{health.DiskFull, "the disk is full: free space as docs/operations/troubleshoot.md#full-disk describes"},
		{health.NoKafkaListener, "a Kafka listener of the other nodes is missing, so its clients cannot reach partitions whose only replica " +
			"is here: check the kafka settings and the log, and restart the node"},
	} {
		if b.cfg.Store.Condition(b.cfg.Peers.Self()).Has(f.faults) {
			found = append(found, finding{Problem: f.problem})
		}
	}
	return found
}

// replicaState describes the replicas of a group. leader is the last one known, or negative; it counts only while it has a majority.
func replicaState(mp metadata.Partition, leader int32, alive, inSync func(uint8) bool) wire.KafkaPartition {
	p := wire.KafkaPartition{ID: mp.ID, Leader: wire.NoNode}
	for _, node := range mp.Replicas() {
		if p.Replicas = append(p.Replicas, uint32(node)); !alive(node) {
			p.Offline = append(p.Offline, uint32(node))
		} else if inSync(node) {
			p.InSync = append(p.InSync, uint32(node))
		}
	}
	// During a move the voters may already differ from the members.
	if leader >= 0 && alive(uint8(leader)) && (len(p.Replicas) > 2*len(p.Offline) || mp.Moving()) {
		p.Leader = uint32(leader)
	}
	return p
}
