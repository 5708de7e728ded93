package sim

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
)

// The sole voter commits the promotion alone, while the new replica lacks a few acknowledged writes. See checkFinished.
func TestGrowthWaitsForNewVoter(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		leader := s.leader(s.g)
		s.assign(s.g, nodes(1, 2))
		epoch := s.index
		s.writeUntil("the copy", func() bool { return s.on(2) != nil && s.on(2).count > 0 && s.on(2).count+20 > s.g.acked })
		s.fillDisk(2)
		s.writeUntil("the promotion", func() bool { return leader.group.Mover().Members().Reached(epoch) })
		s.pass(2 * time.Second)
		s.expect(!leader.group.Mover().Finished(epoch), "the move is finished")
		s.refuseFiles(0, "")
		s.settle()
	})
}

func TestStuckFollowerIsOutOfSyncUntilItCatchesUp(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g).n
		stuck, out := replica.Location{Group: s.g.id, Node: leader.id%3 + 1}, leader.host.OutOfSync()
		s.fillDisk(stuck.Node)
		s.writes(1)
		s.pass(7 * time.Second)
		s.expect(out.Has(stuck) && len(out.All()) == 1, "the stuck follower is not the one that is out of sync")
		s.refuseFiles(0, "")
		s.until("all replicas in sync", func() bool { return len(out.All()) == 0 })
	})
}
