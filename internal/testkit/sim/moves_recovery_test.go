package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
)

// loseTail restarts a node after a power loss that leaves it with an earlier state of its disk.
func (s *scene) loseTail(id uint64, flushed *vfs.Mem) {
	n := s.node(id)
	n.died("and loses the last writes with its power")
	votes, err := vfs.ReadFile(n.disk.mem, dataDir+"/votes.log", 1<<20) // votes are always flushed
	if err == nil {
		err = vfs.ReplaceFile(flushed, dataDir+"/votes.log", votes)
	}
	s.expect(err == nil, "the votes cannot be copied")
	n.disk.mem, n.boot = flushed, n.boot+1
	n.start()
}

// The new voter has the only copy of acknowledged writes, and restarts as a learner. In the second run the best of the other logs is not
// even a prefix of its own, because a deposed leader wrote to it.
func TestMoveKeepsWritesOfVoterThatMissedItsPromotion(t *testing.T) {
	for _, diverged := range []bool{false, true} {
		play(t, partitionGroup, nodes(1, 2), false, func(s *scene) {
			s.move(nodes(1, 2), 3)
			for _, id := range nodes(1, 2, 3) {
				s.stallTasks(id) // so no checkpoint has the promotion
			}
			s.move(nodes(1, 2, 3))
			leader, cut := s.leader(s.g).n, s.node(3-s.leader(s.g).n.id)
			if diverged {
				leader, cut = cut, leader
			}
			flushed := leader.disk.mem.KillClone()
			cut.isolate(true)
			s.writes(3)
			s.until("a leader that needs the new voter", func() bool {
				if l := s.leader(s.g); l != nil && l.n.id == 3 {
					transfer(l.group, leader)
				}
				return s.on(leader.id).group.Status().Ready
			})
			cut.died("at once")
			before := s.on(leader.id).count
			s.writes(10)
			acknowledged := s.on(leader.id).count
			s.expect(acknowledged > before, "no write was acknowledged")

			s.node(3).died("at once")
			s.loseTail(leader.id, flushed)
			s.pass(time.Second)
			cut.isolate(false)
			cut.start()
			s.node(3).start()
			s.settle()
			s.expect(s.on(1).count > acknowledged, "acknowledged writes are lost, although only one voter lost power")
		})
	}
}

// blockedByDestination returns with a recovery election that waits for node 4, the destination of a move, which is down. Its log is ahead
// of the voters'.
func (s *scene) blockedByDestination() {
	s.move(nodes(1, 2), 4)
	flushed := []*vfs.Mem{s.node(1).disk.mem.KillClone(), s.node(2).disk.mem.KillClone()}
	s.writes(10)
	s.pass(time.Second)
	s.node(4).pause(true)
	s.node(4).isolate(true)
	s.loseTail(1, flushed[0])
	s.loseTail(2, flushed[1])
	s.pass(5 * time.Second)
	s.expect(s.leader(s.g) == nil, "the recovery election has not waited for an assigned replica")
}

func TestMoveCancelledUnblocksRecoveryElection(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2), false, func(s *scene) {
		s.blockedByDestination()
		s.keepOld = true
		s.assign(s.g, nodes(1, 2))
		s.until("a leader", func() bool { return s.leader(s.g) != nil })
		s.writes(3)

		// The destination is wanted again before it was deleted. It has applied entries that were overwritten.
		s.node(4).pause(false)
		s.node(4).isolate(false)
		s.keepOld = false
		s.move(nodes(1, 2, 4)) // without writes, so the leader's log stays the shorter one
	})
}

func TestMoveDeadNodeUnblocksRecoveryElection(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), false, func(s *scene) {
		s.node(3).died("for good")
		for _, n := range s.c.nodes[:2] {
			n.cutPower()
			n.start()
		}
		s.assign(s.g, nodes(1, 2, 4))
		s.pass(5 * time.Second)
		s.expect(s.leader(s.g) == nil, "the recovery election has not waited for a voter")
		s.g.history[len(s.g.history)-1].Dead = nodes(3)
		s.until("the end of the move", func() bool { return s.g.finished(s.g.at(s.index)) })
	})
}

// Two healthy voters are a quorum of the three that the suspect one knows, but not of the four that there are.
func TestMoveElectsAfterMissedPromotionOfDeadNode(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), false, func(s *scene) {
		s.settle()
		s.node(2).cutPower()
		s.assign(s.g, nodes(1, 2, 3, 4))
		s.until("the promotion", func() bool {
			return len(s.on(1).group.Mover().Members().Voters()) == 4 && len(s.on(3).group.Mover().Members().Voters()) == 4
		})
		s.node(4).died("for good")
		s.pass(5 * time.Second)
		s.assign(s.g, nodes(1, 2, 3))
		s.g.history[len(s.g.history)-1].Dead = nodes(s.g.replicaOn(s.g.at(s.index), 4))
		s.node(2).start()
		s.until("the end of the move", func() bool { return s.g.finished(s.g.at(s.index)) })
	})
}

// A replica with an old directory does not know that the cancelled destination had become a voter.
func TestMoveCancelledStillAsksDestinationAfterDataLoss(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		n := s.node(1)
		n.died("at once")
		n.start()
		s.settle()
		s.keepOld = true
		s.move(nodes(2))
		s.node(2).died("and stays away")
		n.died("and is to come back with an old directory")
		s.wipe(n, n.disk.old)
		s.assign(s.g, nodes(1))
		n.start()
		s.expectNoLeadership(1)
	})
}

// The only other voter fails while it stores its vote for the winner.
func TestMoveRepeatsRecoveryElectionAfterLostVote(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2), false, func(s *scene) {
		s.settle()
		for _, n := range s.c.nodes[:2] {
			n.disk.writeBack(dataDir)
			n.cutPower()
			n.start()
		}
		n := s.node(2)
		n.disk.noFlush = dataDir + "/votes.log"
		s.until("the failed vote", n.fenced)
		n.died("since its group is fenced")
		n.disk.evict(dataDir + "/votes.log")
		n.start()
		s.settle()
	})
}

// The preferred leader of a group campaigns as soon as it starts. Its own vote is a quorum of the founders.
func TestMoveKeepsWipedPreferredLeaderFromLeading(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1, 2, 3))
		n := s.node(1)
		n.died("and loses its directory")
		s.wipe(n, vfs.NewMem(1))
		s.preferred = n
		n.start()
		s.until("an empty replica", func() bool { return s.on(1) != nil })
		n.isolate(true)
		s.expectNoLeadership(1)
		n.isolate(false)
		s.settle()
	})
}

// Node 1 misses its demotion, and the emptied node 3 knows only the founders. Both take nodes 1 and 2 for a quorum, but node 2 has the
// longer log and needs the vote of node 3.
func TestMoveElectsLeaderAfterMissedDemotion(t *testing.T) {
	for _, group := range []replica.GroupID{replica.MetadataGroup, partitionGroup} {
		play(t, group, nodes(1, 2, 3), true, func(s *scene) {
			s.node(1).isolate(true)
			s.assign(s.g, nodes(2, 3), 1)
			s.until("the demotion", func() bool { return s.on(2).group.Mover().Members().IsLearner(1) })
			s.writes(3)
			s.node(3).died("and loses its directory")
			s.wipe(s.node(3), vfs.NewMem(3))
			s.until("the loss of the quorum", func() bool { return s.on(2).group.Status().Leader == 0 })
			s.node(1).isolate(false)
			s.node(3).start()
			s.settle()
		})
	}
}

// loseDisks restarts nodes with empty directories.
func (s *scene) loseDisks(ids ...uint64) {
	for _, id := range ids {
		s.node(id).died("and loses its directory")
		s.wipe(s.node(id), vfs.NewMem(id))
	}
	for _, id := range ids {
		s.node(id).start()
	}
}

// leadFrom makes a node the leader.
func (s *scene) leadFrom(id uint64) {
	s.until("the transfer", func() bool {
		leader := s.leader(s.g)
		if leader != nil && leader.n.id != id {
			transfer(leader.group, s.node(id))
		}
		return leader != nil && leader.n.id == id
	})
}

// expectLastCopyKept expects the recovery election of a node to stop for a learner, which keeps all writes.
func (s *scene) expectLastCopyKept(on, learner uint64) {
	s.pass(20 * time.Second)
	s.expect(s.on(learner).count == len(s.g.chains), "the last copy was set aside")
	s.expect(s.leader(s.g) == nil, "a replica without the acknowledged writes leads")
	s.expect(s.on(on).group.Mover().LearnerAhead() == learner, "the election does not name the last copy")
}

// Node 1 misses a shrink to node 3, and still claims to vote. When node 3 loses its disk, only the demoted node 2 has the later writes. If
// the shrink is canceled, the assignment has three voters again.
func TestShrinkKeepsLastCopyOnDemotedVoter(t *testing.T) {
	for _, canceled := range []bool{false, true} {
		play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
			s.keepOld = true
			s.leadFrom(3)
			s.node(1).died("at once")
			s.pass(time.Second)
			s.writes(5)
			s.assign(s.g, nodes(3))
			s.until("the demotion", func() bool { return !s.on(2).group.Mover().Members().IsVoter(2) })
			s.node(3).died("at once")
			if canceled {
				s.assign(s.g, nodes(1, 2, 3))
			}
			s.node(1).start()
			s.loseDisks(3)
			s.expectLastCopyKept(3, 2)
		})
	}
}

// Two voters commit writes that reach the learner but not the third voter, and lose their disks.
func TestMoveKeepsLastCopyOnLearner(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		s.move(nodes(1, 2, 3), 4)
		s.leadFrom(1)
		s.node(3).died("at once")
		s.pass(time.Second)
		s.writes(5)
		s.pass(time.Second)
		s.loseDisks(1, 2)
		s.node(3).start()
		s.expectLastCopyKept(1, 4)
	})
}

// Node 3 restarts without knowing that its promotion is committed, and node 2 loses its disk. Only the demoted node 1 can tell node 3.
func TestMoveOfTwoReplicasSurvivesLostDisk(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2), true, func(s *scene) {
		s.keepOld = true
		s.move(nodes(1, 2), 3)
		s.leadFrom(2)
		s.stallTasks(3) // so no checkpoint has the promotion
		s.assign(s.g, nodes(2, 3))
		var promoted *vfs.Mem
		s.until("the demotion", func() bool {
			if s.on(3).group.Status().LastIndex < s.on(2).group.Mover().Members().Index() || s.traced("step=demote") == 0 {
				promoted = s.node(3).disk.mem.KillClone()
			}
			return !slices.Contains(s.on(1).group.Mover().Members().Voters(), 1)
		})
		s.node(3).died("before it has stored the demotion")
		s.node(2).died("at once")
		s.node(3).disk.mem = promoted
		s.node(3).start()
		s.loseDisks(2)
		s.settle()
	})
}
