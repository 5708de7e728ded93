package sim

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// script has the steps of a scripted run. A failed step ends the simulated time, and with it all later steps.
type script struct{ w *world }

// scene is a scripted run with one group.
type scene struct {
	script
	*moves
	g *movedGroup
}

var partitionGroup = replica.PartitionGroup(1, 0)

func nodes(ids ...uint64) []uint64 { return ids }

// play runs a script on four nodes, after the founders have committed a few writes.
func play(t *testing.T, id replica.GroupID, founders []uint64, persisted bool, steps func(s *scene)) {
	t.Helper()
	seed := chooseSeeds(t, []uint64{1})[0]
	cryptotest.SetGlobalRandom(t, seed)
	s := &scene{script: script{newWorld(seed)}}
	s.moves = newMoves(s.w, 4)
	s.persisted, s.lossy = persisted, !persisted
	s.g = s.addGroup(id, founders...)
	r := s.c.result(seed, func() {
		s.start()
		s.until("a leader", func() bool { return s.leader(s.g) != nil })
		s.writes(5)
		steps(s)
	})
	if r.Failure != "" {
		t.Fatalf("%s\n%s", r.Failure, strings.Join(r.Trace[max(0, len(r.Trace)-lastLines):], "\n"))
	}
}

func (s *scene) node(id uint64) *node       { return s.c.nodes[id-1] }
func (s *scene) on(id uint64) *movedReplica { return s.replica(s.g, s.node(id)) }
func (s script) pass(d time.Duration)       { s.w.run(s.w.now + d) }

func (s script) until(what string, ok func() bool) {
	for end := s.w.now + recovery; s.w.failure == "" && !ok(); s.pass(5 * time.Millisecond) {
		s.expect(s.w.now < end, "timed out waiting for "+what)
	}
}

func (s script) expect(ok bool, otherwise string) {
	if !ok {
		s.w.fail("%s", otherwise)
	}
}

func (s *scene) writes(n int) {
	for range n {
		s.write(s.g)
		s.pass(5 * time.Millisecond)
	}
}

// move assigns a target and waits until everything has settled.
func (s *scene) move(voters []uint64, learners ...uint64) {
	s.assign(s.g, voters, learners...)
	s.settle()
}

// traced counts the lines of the trace that contain a text.
func (s script) traced(text string) (n int) {
	for _, line := range s.w.lines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// awaitSteps waits until the leaders have proposed a number of configuration changes, and a moment longer.
func (s *scene) awaitSteps(n int) {
	s.until(fmt.Sprint("step ", n), func() bool { return s.traced("changing membership") >= n })
	s.writes(3)
}

// refuseFiles keeps a node from creating the files whose paths contain a text.
func (s *scene) refuseFiles(id uint64, text string) {
	s.refuse = func(n *node, op vfs.Op) error {
		if n.id == id && op.Kind == vfs.OpCreate && strings.Contains(op.Name, text) {
			return syscall.EIO
		}
		return nil
	}
}

// stallTasks keeps a node from writing checkpoints and from flushing in the background, until it restarts.
func (s *scene) stallTasks(id uint64) {
	n := s.node(id)
	checkpointer := slices.IndexFunc(n.host.Workers(), func(w replica.Worker) bool { return w.Name == "checkpointer" })
	s.until("the checkpointer's turn", func() bool { return !n.due[checkpointer] })
	n.due[checkpointer] = true
}

func (s *scene) expectNoLeadership(id uint64) {
	text := fmt.Sprintf("node %d    leads", id)
	before := s.traced(text)
	s.writes(1)
	s.pass(5 * time.Second)
	s.expect(s.on(id) != nil, "the replica does not run")
	s.expect(before > 0 && s.traced(text) == before, fmt.Sprintf("node %d has elected itself", id))
}

func TestMoveSurvivesRestartWithOldCheckpoint(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1), 2, 3)
		s.refuseFiles(1, ".ckpt")
		s.move(nodes(1, 2, 3))
		s.views[s.node(1)].durable = s.index
		s.node(1).cutPower()
		s.node(1).isolate(true)
		s.node(1).start()
		s.expectNoLeadership(1)
		s.node(1).isolate(false)
		s.settle()
	})
}

func TestSurvivorWithOldCheckpointFillsEmptyVoters(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
		s.move(nodes(1, 2, 3), 4)
		s.refuseFiles(3, ".ckpt")
		s.move(nodes(2, 3, 4))
		s.node(3).died("with an old checkpoint")
		s.refuseFiles(0, "")
		for _, id := range nodes(2, 4) {
			s.node(id).died("and loses its directory")
			s.wipe(s.node(id), vfs.NewMem(id))
		}
		for _, id := range nodes(2, 3, 4) {
			s.node(id).start()
		}
		s.settle()
	})
}

func TestMoveNeedsNoVoteOfDeletedReplica(t *testing.T) {
	for _, persisted := range []bool{true, false} {
		play(t, partitionGroup, nodes(1), persisted, func(s *scene) {
			s.stallTasks(2)
			s.assign(s.g, nodes(2))
			s.until("the deletion of the source", func() bool { return s.on(1) == nil })
			s.node(2).cutPower()
			s.node(2).start()
			s.settle()
		})
	}
}

func TestMoveFillsLearnerByCopy(t *testing.T) {
	for step := range 4 {
		play(t, partitionGroup, nodes(1), true, func(s *scene) {
			s.assign(s.g, nodes(1, 2))
			s.awaitSteps(step)
			s.node(2).died("at once")
			s.node(2).start()
			s.settle()
			s.expect(s.traced("snapshot installed") > 0, "the learner has replayed the log")
		})
	}
}

func TestMoveKeepsWipedFounderFromLeading(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1, 2, 3))
		n := s.node(1)
		n.died("and loses its directory")
		s.wipe(n, vfs.NewMem(1))
		n.start()
		s.until("an empty replica", func() bool { return s.on(1) != nil })
		n.isolate(true)
		s.expectNoLeadership(1)
		n.isolate(false)
		s.settle()
	})
}

// After a snapshot, only the checkpoint says that the founder has peers.
func TestCorruptCheckpointKeepsFounderFromLeading(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1, 2, 3))
		n := s.node(1)
		n.died("and loses its directory")
		s.wipe(n, vfs.NewMem(1))
		n.start()
		s.settle()
		dir := path.Dir(path.Dir(n.group(s.g.id).Log().Segments()[0].File))
		for _, e := range segment.List(n.disk.mem, dir).Entries {
			if path.Ext(e.Name) == ".ckpt" && !n.disk.corrupt(path.Join(dir, e.Name)) {
				t.Fatal("no checkpoint was corrupted")
			}
		}
		n.died("with a corrupt checkpoint")
		n.start()
		s.until("the replica", func() bool { return s.on(1) != nil })
		n.isolate(true)
		s.expectNoLeadership(1)
		n.isolate(false)
		s.settle()
	})
}

func TestMoveOfGroupThatNeverRan(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.assign(s.addGroup(replica.PartitionGroup(1, 1), 1), nodes(2))
		s.settle()
	})
}

func TestMoveReplacesOfferThatPredatesLearner(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.refuseFiles(2, "incoming-")
		s.assign(s.g, nodes(1, 2))
		s.until("a download", func() bool { return s.traced("downloading snapshot") > 0 })
		s.assign(s.g, nodes(1, 2, 3))
		s.until("the second learner's copy", func() bool { return s.on(3) != nil && s.on(3).count > 0 })

		s.pass(5 * time.Second)
		want := replica.MoveStatus{Step: membership.Step{Action: membership.CatchUp, Replica: s.on(2).id}}
		s.expect(s.leader(s.g).group.Mover().Status() == want, "the move does not wait for the first learner")
		s.pass(time.Minute)
		s.expect(s.leader(s.g).group.Mover().Status().Stalled, "the move is not reported as stalled")
	})
}

func TestMoveSurvivesBlackoutAtEveryStep(t *testing.T) {
	for _, founders := range [][]uint64{{1}, {1, 2}, {1, 2, 3}} {
		for step := range 6 {
			play(t, partitionGroup, founders, false, func(s *scene) {
				s.assign(s.g, append(nodes(4), founders[1:]...))
				s.awaitSteps(step)
				for _, n := range s.c.nodes {
					n.cutPower()
					n.start()
				}
				s.settle()
			})
		}
	}
}

func TestMoveDiscardsLearnerAheadOfAllVoters(t *testing.T) {
	play(t, partitionGroup, nodes(1, 2), false, func(s *scene) {
		s.move(nodes(1, 2), 3)
		flushed := []*vfs.Mem{s.node(1).disk.mem.KillClone(), s.node(2).disk.mem.KillClone()}
		s.writes(10)
		for i, n := range s.c.nodes[:2] {
			n.died("and loses the last writes with its power")
			n.disk.mem, n.boot = flushed[i], n.boot+1
			n.start()
		}
		s.until("a leader", func() bool { return s.leader(s.g) != nil })
		s.writes(20)
		s.settle()
		s.expect(s.traced("all voters have lost") > 0, "the learner was not ahead")
	})
}

func TestMoveKeepsMetadataLearnerAheadOfAllVoters(t *testing.T) {
	play(t, replica.MetadataGroup, nodes(1), true, func(s *scene) {
		s.move(nodes(1), 2)
		n := s.node(1)
		n.died("at once")
		n.start()
		s.settle()
		n.died("and is to come back with an old directory")
		s.wipe(n, n.disk.old)
		n.start()
		s.expectNoLeadership(1)
		s.expect(s.traced("recover from this node") > 0 && s.on(2).count == len(s.g.chains), "the learner has not kept its log")
	})
}

func TestMoveReleasesRemovedFollower(t *testing.T) {
	play(t, replica.MetadataGroup, nodes(1, 2, 3), true, func(s *scene) {
		s.pass(5 * time.Second) // it falls asleep
		leader := s.leader(s.g).n.id
		s.keepOld = true
		s.move(nodes(leader, (leader+1)%3+1, 4))
		s.pass(time.Second)
		s.expect(s.on(leader%3+1).group.Status().Leader == 0, "the removed replica still trusts its leader")
	})
}

func TestMoveBackIgnoresOldReplica(t *testing.T) {
	play(t, replica.MetadataGroup, nodes(1), true, func(s *scene) {
		s.views[s.node(1)].frozen = true // so the old replica keeps running
		s.assign(s.g, nodes(2))
		if err := s.on(1).group.Mover().Assign(s.g.at(s.index)); err != nil {
			s.w.fail("%v", err)
		}
		s.until("the end of the move", func() bool { return s.g.finished(s.g.at(s.index)) })
		s.pass(time.Second)
		old := s.on(1).group
		before := old.Status()
		s.assign(s.g, nodes(1))
		s.writes(400)
		s.expect(before.Leader == 0 && old.Status() == before, "the old replica takes messages for the new one")

		s.views[s.node(1)].frozen = false
		s.settle()
		host := s.node(1).host
		host.Forget(s.g.id) // as for a directory of the old replica that is deleted late
		s.expect(slices.Contains(host.RecordedGroups(), s.g.id), "the vote of the new replica is gone")
	})
}

func TestMoveStaysCancelledUnderLaggingLeader(t *testing.T) {
	for step := 1; step <= 5; step++ {
		play(t, partitionGroup, nodes(1, 2, 3), true, func(s *scene) {
			s.keepOld = true
			first := s.leader(s.g)
			s.assign(s.g, nodes(first.n.id, first.n.id%3+1, 4))
			s.until("the catalog", func() bool {
				return !slices.ContainsFunc(s.c.nodes, func(n *node) bool { return s.views[n].index < s.index })
			})
			s.awaitSteps(step)
			for n, v := range s.views {
				v.frozen = n != first.n
			}
			s.assign(s.g, nodes(1, 2, 3))
			s.until("the cancellation", func() bool { return first.group.Mover().Members().Epoch() == s.index })
			first.n.died("at once")
			s.until("a leader whose catalog lags", func() bool { return s.leader(s.g) != nil })
			s.pass(time.Second)
			s.expect(s.leader(s.g).group.Mover().Members().Epoch() == s.index, "the cancellation was undone")
			first.n.start()
			for _, v := range s.views {
				v.frozen = false
			}
			s.keepOld = false
			s.settle()
		})
	}
}

func TestMoveElectsVoterThatMissedItsPromotion(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.stallTasks(2)
		s.move(nodes(1, 2))
		s.node(1).slow = time.Hour // so that node 2 gets the longer log
		s.writes(3)
		s.node(1).slow = time.Millisecond
		for _, n := range s.c.nodes[:2] {
			n.died("at once")
			n.start()
		}
		s.settle()
	})
}

func TestMoveToReplacedNodeIsNotSuspect(t *testing.T) {
	play(t, partitionGroup, nodes(1), true, func(s *scene) {
		s.addGroup(replica.MetadataGroup, 1, 2, 3)
		s.settle()
		s.node(2).died("and loses its directory")
		s.wipe(s.node(2), vfs.NewMem(2))
		s.node(2).start()
		s.settle()
		s.index += 1000 // epochs are indexes of the metadata's log
		s.move(nodes(2))
		s.expect(s.traced("has recovered group="+s.g.id.String()) == 0, "the new replica was suspect")
	})
}

func TestMoveReportsLostSoleReplica(t *testing.T) {
	for _, home := range nodes(1, 2) {
		play(t, partitionGroup, nodes(1), true, func(s *scene) {
			if home != 1 {
				s.move(nodes(home))
			}
			n := s.node(home)
			n.died("and loses its directory")
			s.wipe(n, vfs.NewMem(home))
			n.start()
			s.pass(3 * time.Second)
			s.expect(s.on(home) == nil && s.traced(replica.ErrReplicaLost.Error()) > 0, "the group has restarted empty")
		})
	}
}
