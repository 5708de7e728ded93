package store

import "github.com/whippetmq/whippet/internal/node/cluster"

// MetadataReplica returns what a [cluster.Standing] needs to know of the metadata's replica.
func (s *Store) MetadataReplica() cluster.MetadataReplica {
	r := &s.meta
	st := r.raft.Status()
	full := st.DiskFull && st.Applied < st.Commit && !r.Sole() // if the others are full too, they commit nothing that it lacks
	return cluster.MetadataReplica{
		Voters: r.raft.Mover().Members().Voters(), Leader: st.Leader, Full: full, Fenced: r.Fenced() && !r.Sole(), Frozen: r.Frozen(),
	}
}
