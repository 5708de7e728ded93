package sim

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/vfs"
)

// fillDisk has a node's writes to its logs fail for lack of space. It still answers heartbeats.
func (s *scene) fillDisk(id uint64) {
	s.refuse = func(n *node, op vfs.Op) error {
		if n.id == id && op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, movedDir) {
			return syscall.ENOSPC
		}
		return nil
	}
}

// writeUntil keeps several writes in flight, and checks the condition between any two of them.
func (s *scene) writeUntil(what string, ok func() bool) {
	for end := s.w.now + 5*time.Second; s.w.failure == "" && !ok(); s.pass(500 * time.Microsecond) {
		s.expect(s.w.now < end, "timed out waiting for "+what)
		s.write(s.g)
	}
}

// The remaining follower's disk fills before the move, when its target is recorded, or when the demotion is proposed.
func TestShrinkSurvivesLossOfLeaderDisk(t *testing.T) {
	for step := range 3 {
		play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
			leader := s.leader(s.g).n
			follower := leader.id%3 + 1
			s.assign(s.g, nodes(leader.id, follower))
			s.writeUntil("the step", func() bool { return s.traced("changing membership") >= step })
			s.fillDisk(follower)
			s.writes(200)

			leader.died("and loses its directory")
			s.node(follower).died("with entries that it could not write")
			s.wipe(leader, vfs.NewMem(leader.id))
			s.refuseFiles(0, "")
			leader.start()
			s.node(follower).start()
			s.settle()
		})
	}
}

func TestShrinkWaitsForFullFollowerAndTakesWrites(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g)
		follower := leader.n.id%3 + 1
		s.fillDisk(follower)
		s.assign(s.g, nodes(leader.n.id, follower))
		for range 30 {
			before := s.g.acked
			s.write(s.g)
			s.pass(100 * time.Millisecond)
			s.expect(s.g.acked > before, "a write waits for the full follower")
		}
		s.expect(leader.group.Mover().Status().Step.Action == membership.AwaitQuorum, "the move does not report that it waits")
		s.refuseFiles(0, "")
		s.settle()
	})
}

func TestShrinkFinishesUnderLoad(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g)
		follower := s.node(leader.n.id%3 + 1)
		follower.slow = 20 * time.Millisecond // so it never has the whole log while writes arrive
		s.assign(s.g, nodes(leader.n.id, follower.id))
		epoch := s.index
		s.writeUntil("the end of the move", func() bool { return leader.group.Mover().Members().Reached(epoch) })
		s.settle()
	})
}
