package store

import (
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Incarnation identifies one replica of a group on a node. A group that moves away and back has a new incarnation, with its own raft ID
// and directory. Once the catalog has dropped an incarnation, it never names it again.
type Incarnation struct {
	metadata.GroupRef

	Epoch uint64 // the metadata index that assigned it to the node; 0 for a founder
}

// IncarnationOf returns the incarnation that a catalog assigns to a node, given by its replica ID, and the group's placement.
func IncarnationOf(cat *metadata.Catalog, ref metadata.GroupRef, node uint8) (_ Incarnation, _ metadata.Partition, assigned bool) {
	mp, exists := cat.Lookup(ref)
	id, held := mp.RaftID(node)
	return Incarnation{ref, membership.Epoch(id)}, mp, exists && held
}

// Assigned reports whether a catalog names the incarnation.
func (i Incarnation) Assigned(cat *metadata.Catalog, node uint8) bool {
	named, _, assigned := IncarnationOf(cat, i.GroupRef, node)
	return assigned && named == i
}

// newerThan reports whether the incarnation was assigned after a catalog, whose silence about it is then no evidence of its deletion.
func (i Incarnation) newerThan(cat *metadata.Catalog) bool {
	return max(i.Created, i.Epoch) > cat.Index()
}

// GroupConfig returns the part of a replica's configuration that follows from its placement.
func (i Incarnation) GroupConfig(cat *metadata.Catalog, mp metadata.Partition) replica.GroupConfig {
	return replica.GroupConfig{
		ID: i.Group(), Voters: cluster.NodeIDs(mp.Founders()), Epoch: i.Epoch, Assignment: AssignmentOf(cat, mp), FirstOffset: mp.First,
		FirstTerm: mp.FirstTerm(), StateOnly: !i.IsPartition(),
		// Only another node can tell that a directory was replaced.
		RefuseLost: len(cat.NodeTable().Nodes) > 1,
	}
}

// AssignmentOf returns the assignment of a group, with the replicas whose nodes were declared dead.
func AssignmentOf(cat *metadata.Catalog, mp metadata.Partition) membership.Assignment {
	return cat.NodeTable().AssignmentOf(mp)
}

// FinishedMove returns the report that a group's leader must propose once the group has reached its target.
func FinishedMove(cat *metadata.Catalog, ref metadata.GroupRef, g *replica.Group) (metadata.FinishedMove, bool) {
	mp, _ := cat.Lookup(ref)
	return metadata.FinishedMove{Group: ref, Epoch: mp.Epoch()}, mp.Moving() && g.Mover().Finished(mp.Epoch())
}

func (k Key) ref() metadata.GroupRef {
	return metadata.GroupRef{Stream: k.Stream, Topic: k.Topic, Partition: k.ID, Created: k.Created}
}
