package replica

import (
	"testing"

	"go.etcd.io/raft/v3"
)

// Two survivors that campaign at the same moment each vote for themselves. Raft alone would wait for another election timeout.
func TestSplitVoteIsResolvedWithinHalfAnElectionTimeout(t *testing.T) {
	s := newStage(t, 3, 1, 2, 3, 4, 5, 6)
	s.nodes[2].kill()
	survivors := s.nodes[:2]
	s.settle()
	count := func(id GroupID, state raft.StateType) (replicas int) {
		for _, n := range survivors {
			if n.groups[id].state == state {
				replicas++
			}
		}
		return replicas
	}
	for _, n := range survivors {
		for _, id := range s.ids {
			n.groups[id].campaign()
		}
	}
	s.pass(stageTick)
	for _, id := range s.ids {
		if n := count(id, raft.StateCandidate); n != 2 {
			t.Fatalf("group %v has %d candidates, want a split vote", id, n)
		}
	}
	s.pass(4 * stageTick)
	for _, id := range s.ids {
		if n, term := count(id, raft.StateLeader), survivors[0].groups[id].term.Load(); n != 1 || term != 2 {
			t.Errorf("group %v has %d leaders in term %d, want one in term 2", id, n, term)
		}
	}
}
