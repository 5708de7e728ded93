package sim

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/record"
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

// The follower's disk fills after the leader has begun to hold requests, and before it has the whole log.
func TestShrinkReleasesRequestsWhenFollowerStops(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g)
		follower := s.node(leader.n.id%3 + 1)
		follower.slow = 20 * time.Millisecond
		s.assign(s.g, nodes(leader.n.id, follower.id))
		s.writeUntil("the hold", func() bool { return leader.group.Mover().Status().Step.Action == membership.Demote })
		s.fillDisk(follower.id)
		s.pass(100 * time.Millisecond)
		before := s.g.acked
		s.write(s.g)
		s.until("the held write", func() bool { return s.g.acked > before })
		s.refuseFiles(0, "")
		s.settle()
	})
}

func TestShrinkFinishesUnderLoad(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g)
		follower := s.node(leader.n.id%3 + 1)
		follower.slow = 20 * time.Millisecond
		s.assign(s.g, nodes(leader.n.id, follower.id))
		epoch := s.index
		s.writeUntil("the end of the move", func() bool { return leader.group.Mover().Members().Reached(epoch) })
		s.settle()
	})
}

// Each follower in turn has a full disk, so it is healthy but never has the whole log. The move does not depend on it.
func TestShrinkDropsFullFollowerFirst(t *testing.T) {
	for i := range uint64(2) {
		play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
			leader := s.leader(s.g)
			s.fillDisk((leader.n.id+i)%3 + 1)
			s.assign(s.g, nodes(leader.n.id))
			epoch := s.index
			s.until("the end of the move", func() bool { return leader.group.Mover().Members().Reached(epoch) })
		})
	}
}

func TestMoveOfLeaderAvoidsFullFollower(t *testing.T) {
	for i := range uint64(2) {
		play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
			leader := s.leader(s.g).n.id
			s.fillDisk((leader+i)%3 + 1)
			s.assign(s.g, nodes(leader%3+1, (leader+1)%3+1, 4))
			epoch := s.index
			s.until("the end of the move", func() bool { return s.on(4) != nil && s.on(4).group.Mover().Members().Reached(epoch) })
		})
	}
}

// The leader's disk fills just as it writes the demotion, which it therefore cannot apply.
func TestShrinkRejectsWritesOnFullLeader(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		leader := s.leader(s.g)
		s.fillDisk(leader.n.id)
		full := s.refuse
		s.refuse = func(n *node, op vfs.Op) error {
			if s.traced("changing membership") < 2 {
				return nil
			}
			return full(n, op)
		}
		s.assign(s.g, nodes(leader.n.id, leader.n.id%3+1))
		s.until("a full disk", func() bool { return leader.group.Status().DiskFull })
		w := &movedWrite{data: record.AppendControl(nil, record.KindMetadata, []byte("rejected"))}
		s.expect(leader.group.TrySubmit(w) == nil, "the write was not submitted")
		leader.n.stir()
		s.until("the rejection", func() bool { return errors.Is(w.err, replica.ErrDiskFull) })
		s.refuseFiles(0, "")
		s.settle()
	})
}
