package healthcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// recoveryFindings explains why recovery elections of this node's partitions and coordinators cannot finish.
func (s *Service) recoveryFindings(context.Context) []finding {
	elections := map[group.ID]replica.RecoveryElection{}
	for _, e := range s.cfg.Store.RecoveryElections() {
		elections[e.Group] = e
	}
	if len(elections) == 0 {
		return nil
	}
	cat := s.cfg.Metadata.Catalog()
	waits := map[uint64]recoveryWait{} // by the node that is down
	var stopped []finding
	for _, mp := range cat.Assignments() {
		e, held := elections[mp.Group()]
		if !held {
			continue
		}
		missing := s.missingHolders(cat, mp)
		for _, node := range missing {
			waits[node] = waits[node].with(e)
		}
		if len(missing) == 0 && e.LearnerAhead != 0 {
			stopped = append(stopped, lastCopyFinding(e.Group, s.cfg.Peers.Name(e.LearnerAhead)))
		}
	}
	var found []finding
	for _, node := range slices.Sorted(maps.Keys(waits)) {
		found = append(found, findingOf(0, diagnosis.RecoveryWait(waits[node].groups, waits[node].lostData, s.cfg.Peers.Name(node))))
	}
	return append(found, stopped...)
}

// divergenceFindings reports the replicas of this node that keep their logs instead of following.
func (s *Service) divergenceFindings(context.Context) (found []finding) {
	const problem = "the replica has acknowledged records that its leader has lost, so it does not follow: stop the node, copy its data " +
		"directory if you need them, and replace the node as docs/operations/scale.md describes"
	for _, id := range s.cfg.Store.Diverged() {
		found = append(found, finding{Group: id, Problem: problem})
	}
	return found
}

// lostAbortFindings reports the offsets that only readers of uncommitted records can still get.
func (s *Service) lostAbortFindings(context.Context) (found []finding) {
	const problem = "a recovery has lost the list of aborted transactions at offsets %d to %d, so reads of committed records fail there: " +
		"move the consumers past them; a Kafka consumer with isolation.level=read_uncommitted still gets them, including the aborted " +
		"records; this finding ends once they are deleted"
	for _, part := range s.cfg.Store.Running() {
		first, last, lost := part.Machine().LostAborts()
		if lost {
			remedy := diagnosis.Remedy{TrimBefore: last + 1}
			found = append(found, finding{Group: part.Group(), Problem: fmt.Sprintf(problem, first, last), Remedy: remedy})
		}
	}
	return found
}

// missingHolders returns the nodes of a group that do not respond, and were not declared dead.
func (s *Service) missingHolders(cat *metadata.Catalog, mp metadata.Partition) (nodes []uint64) {
	for _, id := range mp.Holders() {
		entry, node := cat.NodeTable().Node(id), cluster.NodeID(id)
		if node != s.cfg.Peers.Self() && !s.cfg.Peers.Node(node).Responds() && (entry == nil || !entry.Dead) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func lastCopyFinding(id group.ID, node string) finding {
	problem := fmt.Sprintf("the replica on %s may have the last copy of acknowledged records, but cannot be elected because of an unfinished "+
		"move: keep that node's data, and recover the partition", node)
	return finding{Group: id, Problem: problem, Remedy: diagnosis.Remedy{Recover: true}}
}

// recoveryWait summarizes the recovery elections that wait for one node.
type recoveryWait struct {
	groups   int
	lostData bool // a replica has lost more than a power failure takes
}

func (w recoveryWait) with(e replica.RecoveryElection) recoveryWait {
	return recoveryWait{groups: w.groups + 1, lostData: w.lostData || !e.TailOnly}
}
