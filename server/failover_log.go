package server

import (
	"context"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/store"
)

// logFailovers observes the cluster once per election timeout, until ctx ends.
func (s *Server) logFailovers(ctx context.Context) {
	names := make([]string, len(s.cfg.Cluster.Nodes))
	for i := range names {
		names[i] = s.mesh.Name(uint64(i) + 1)
	}
	log, alive := cluster.NewFailoverLog(s.log, s.self, names), make([]bool, len(names))
	for store.Sleep(ctx, s.cfg.Cluster.HeartbeatTimeout) {
		for i := range alive {
			alive[i] = s.mesh.Alive(uint64(i) + 1)
		}
		st := s.metadata.Status()
		log.Observe(cluster.Observation{Alive: alive, Leader: st.Leader, Term: st.Term, Partitions: s.partitionLeaders})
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
