package server

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// logFailovers observes the cluster once per election timeout, until ctx ends.
func (s *Server) logFailovers(ctx context.Context) {
	log := cluster.NewFailoverLog(s.log, &s.events, s.self)
	for clock.Sleep(ctx, s.cfg.Cluster.HeartbeatTimeout) {
		st, voters := s.metadata.Status(), s.metadata.Mover().Members().Voters()
		o := cluster.Observation{Leader: st.Leader, Term: st.Term, Partitions: s.partitionLeaders}
		for _, n := range s.mesh.Listed() {
			id := cluster.NodeID(n.ReplicaID)
			votes := slices.ContainsFunc(voters, func(v uint64) bool { return membership.Node(v) == id })
			entry := s.machine.Catalog().NodeTable().Node(n.ReplicaID)
			o.Nodes = append(o.Nodes, cluster.ObservedNode{
				ID: id, Name: n.Name, Alive: s.mesh.Node(id).Responds(), Voter: votes, Draining: entry != nil && entry.State == metadata.NodeDraining,
			})
		}
		log.Observe(o)
	}
}

// partitionLeaders yields the leader of each partition and coordinator that has a running replica on this node. It does not wake
// sleeping groups.
func (s *Server) partitionLeaders(yield func(cluster.PartitionLeader) bool) {
	each := func(stream, topic string, partitions []metadata.Partition) bool {
		for _, p := range partitions {
			g := s.host.Group(p.Group())
			if g == nil || g.Err() != nil { // a fenced replica logs its own failure
				continue
			}
			if !yield(cluster.PartitionLeader{Group: p.Group(), Stream: stream, Topic: topic, Partition: p.ID, Leader: g.Status().Leader}) {
				return false
			}
		}
		return true
	}
	cat := s.machine.Catalog()
	for t := range cat.Topics() {
		if !each(cat.StreamByID(t.Stream).Name, t.Name, t.Partitions) {
			return
		}
	}
	each("", "", cat.Coordinators())
}
