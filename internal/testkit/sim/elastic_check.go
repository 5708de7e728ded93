package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// quorumWell is cluster.quorumWell for the voters of the catalog. Those of a moving group are not known, so all its replicas must be well.
func (e *elastic) quorumWell(id replica.GroupID) bool {
	mp := e.placement(id)
	var voters uint
	for _, node := range mp.Holders() {
		if mp.Moving() || slices.Contains(mp.Members, node) {
			voters |= 1 << node
		}
	}
	if mp.Moving() {
		return e.c.allWell(id, voters)
	}
	return e.c.majorityWell(id, voters)
}

// settle waits until the controller has nothing left to do.
func (e *elastic) settle() {
	if e == nil {
		return
	}
	for stable := false; !stable && e.c.w.failure == ""; {
		index := e.catalog.Index()
		e.c.within("all moves and removals are finished", e.unsettled)
		e.c.w.run(e.c.w.now + 500*time.Millisecond)
		if stable = e.catalog.Index() == index; e.c.w.now > elasticLimit {
			e.c.w.fail("the controller does not reach a fixed point")
		}
	}
}

// unsettled names a node or a group that is not as the catalog wants it.
func (e *elastic) unsettled() string {
	cat := e.catalog
	for _, member := range cat.NodeTable().Nodes {
		if member.State != metadata.NodeActive || e.c.nodes[member.ID].absent {
			return fmt.Sprintf("node %d is %v", member.ID+1, member.State)
		}
	}
	if cat.NodeTable().Metadata.Moving() {
		return "the metadata group is moving"
	}
	for t, mp := range cat.Partitions() {
		if factor := cat.ReplicationFactor(t); mp.Moving() || len(mp.Members) != factor {
			return fmt.Sprintf("group %s of factor %d has the replica IDs %v, and the target %v", mp.Group(), factor, mp.Members, mp.Target())
		}
	}
	for _, n := range e.c.present() {
		if !n.up() || !n.current || n.meta.Catalog().Index() != cat.Index() {
			return n.String() + " does not have the newest catalog"
		}
		if left := e.unassigned(n); left != "" {
			return left
		}
	}
	return ""
}

// unassigned names a directory or a vote that a node keeps without being assigned the replica, or a replica whose configuration differs
// from the catalog.
func (e *elastic) unassigned(n *node) string {
	want := map[string]bool{}
	for ref := range e.catalog.Assignments() {
		i, mp, assigned := store.IncarnationOf(e.catalog, ref, n.replicaID())
		if !assigned {
			continue
		}
		want[replicaDir(i)] = true
		g := n.group(ref.Group())
		if g == nil || !g.Mover().Members().Reached(mp.Epoch()) || len(g.Mover().Members().Voters()) != len(mp.Members) {
			return fmt.Sprintf("%v does not have the final configuration of group %s", n, ref.Group())
		}
	}
	dirs, _ := n.disk.mem.List(partsDir)
	for _, d := range dirs {
		if !want[partsDir+"/"+d.Name] {
			return fmt.Sprintf("%v still has the directory %s", n, d.Name)
		}
	}
	for _, id := range n.host.RecordedGroups() {
		if id != replica.MetadataGroup && !e.placement(id).Holds(n.replicaID()) {
			return fmt.Sprintf("%v remembers group %s", n, id)
		}
	}
	return ""
}

// checkDeletion fails the run if a node deletes a replica that the newest catalog names.
func (n *node) checkDeletion(i store.Incarnation) {
	if e := n.c.elastic; e != nil && i.Assigned(e.catalog, n.replicaID()) {
		n.w.fail("%v deletes its replica of group %s, which is assigned to it", n, i.Group())
	}
	n.deleted = append(n.deleted, i)
}

// checkStart fails the run if a node starts a replica that it has begun to delete.
func (n *node) checkStart(i store.Incarnation) {
	if n.c.elastic != nil && slices.Contains(n.deleted, i) {
		n.w.fail("%v starts a replica of group %s that it has deleted", n, i.Group())
	}
}
