package sim

import (
	"strings"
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
		s.until("the new replica", func() bool { return s.on(2) != nil }) // or it may miss the offer of a snapshot
		s.writeUntil("the copy", func() bool { return s.on(2).count > 0 && s.on(2).count+20 > s.g.acked })
		s.fillDisk(2)
		s.writeUntil("the promotion", func() bool { return leader.group.Mover().Members().Reached(epoch) })
		s.pass(2 * time.Second)
		s.expect(!leader.group.Mover().Finished(epoch), "the move is finished")
		s.refuseFiles(0, "")
		s.settle()
	})
}

// A slow disk makes the sole voter store the promotion and the next write together.
func TestGrowthAcknowledgesNothingAloneAfterThePromotion(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1), 2)
		s.assign(s.g, nodes(1, 2))
		s.until("the new target", func() bool { return s.on(1).group.Mover().Members().Epoch() == s.index })
		n := s.node(1)
		stallWriters := func(stalled bool) {
			for i, w := range n.host.Workers() {
				if strings.HasPrefix(w.Name, "log writer") {
					s.until("the writer's turn", func() bool { return n.due[i] != stalled })
					n.due[i] = stalled
				}
			}
		}
		stallWriters(true)
		s.until("the promotion", func() bool { return s.traced("step=promote") > 0 })
		s.node(2).pause(true)
		before := s.g.acked
		s.writes(1)
		stallWriters(false)
		n.stir()
		s.pass(200 * time.Millisecond)
		s.expect(len(s.on(1).group.Mover().Members().Voters()) == 2, "the promotion is not committed")
		s.expect(s.g.acked == before, "a write was acknowledged without the new voter")
		s.node(2).pause(false)
		s.until("the held write", func() bool { return s.g.acked > before })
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
