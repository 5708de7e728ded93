package replica

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// setAside has a running replica go on with an empty log, as after damage that nobody can mend. Nothing reaches it meanwhile.
func (n *actor) setAside(id GroupID) {
	g := n.groups[id]
	g.suspend(&record.CorruptionError{})
	g.damaged.quarantine = true
	n.clock.Advance(stageTick)
	for n.h.Turn() {
	}
	if g.damaged != nil || g.Status().LastIndex != 0 {
		n.stage.t.Fatalf("the files were not set aside: %+v", g.Status())
	}
}

// refilled waits until it has its one value again, and its vote.
func (n *actor) refilled(id GroupID) {
	n.stage.t.Helper()
	n.stage.until("whole replica", 10*time.Second, func() bool { return !n.groups[id].Suspect() && len(n.ms[id].list()) == 1 })
}

// A suspect has matched its leader's log, and then has to set its files aside. That it had matched says nothing of the empty log.
func TestLossAfterMatching(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	n := s.nodes[l.id%3]
	g := n.groups[5]
	g.markSuspect(nodedir.TailLost|nodedir.VotesLost|nodedir.LogLost, "the test says so")
	s.until("its goal", 5*time.Second, func() bool { return !g.recovery.Muted() })
	s.pass(2*n.h.ElectionTimeout() - 4*stageTick) // its embargo is nearly over
	if !g.Suspect() {
		t.Fatal("the suspicion has ended too early for this test")
	}
	s.isolate(n, true)
	n.setAside(5)
	s.pass(10 * time.Second)
	if !g.Suspect() {
		t.Fatal("it may vote with an empty log")
	}
	s.isolate(n, false)
	n.refilled(5)
}

// A suspect that leads was chosen for the longest log, and is sound. One that only led before it lost its log is not.
func TestLossAfterLeading(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	l.setAside(5)
	if g := l.groups[5]; !g.Suspect() || g.Status().Role != Follower {
		t.Fatalf("with an empty log: suspect %t, %+v", g.Suspect(), g.Status())
	}
	l.refilled(5)
}

// The leader's next heartbeat commits what the replica had acknowledged, and has no more.
func TestLossAfterAcknowledging(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	n := s.nodes[l.id%3]
	n.setAside(5)
	n.refilled(5)
}

func TestMendingOutlastsTicks(t *testing.T) {
	s := newStage(t, 3, 5)
	n := s.leader(5)
	g := n.groups[5]
	tick := func() {
		n.clock.Advance(stageTick)
		g.shard.turn() // and not what runs in the background
	}
	g.suspend(&record.CorruptionError{})
	tick()
	if g.damaged.stop == nil {
		t.Fatal("it has not begun")
	}
	g.damaged.stop = func() { t.Error("it was broken off") }
	tick()
	s.settle()
}

// While there was no leader its pauses have grown to half a minute. It has no vote until it is filled, so it must not sit them out.
func TestFilledSoonAfterALeaderIsBack(t *testing.T) {
	for _, heardBefore := range []bool{false, true} {
		s := newStage(t, 3, 5)
		l := s.leader(5)
		s.write(l, 5, 1)
		n := s.nodes[l.id%3]
		g := n.groups[5]
		s.isolate(n, true)
		g.suspend(&record.CorruptionError{})
		s.until("longest pause", time.Minute, func() bool { return g.damaged.pause == repairPauseMax })
		g.damaged.hasLeader = heardBefore
		s.isolate(n, false)
		s.until("files set aside", time.Second, func() bool { return g.damaged == nil })
		n.refilled(5)
	}
}

// The other two lose power while a replica waits for a leader to fill it. They wait for its word; and it must not be chosen, although its
// log is as long as theirs and its id the lowest.
func TestDamagedReplicaAnswersTheCensus(t *testing.T) {
	s := newStage(t, 3, 5)
	s.write(s.leader(5), 5, 1)
	s.until("equal logs", 5*time.Second, func() bool { return s.asleep(5) })
	for _, n := range s.nodes[1:] {
		n.groups[5].markSuspect(nodedir.TailLost, "the test says so")
	}
	n := s.nodes[0]
	n.groups[5].suspend(&record.CorruptionError{})
	s.leader(5, n)
	s.until("files set aside", 5*time.Second, func() bool { return n.groups[5].damaged == nil })
	n.refilled(5)
}

// A replica starts on a node whose directory was replaced. The node then learns that the group is newer than what it has lost, and takes
// it off its list. The replica has no vote all the same until it has matched a leader, so the node must not call itself ready.
func TestSuspectAsLongAsItHasNoVote(t *testing.T) {
	id := PartitionGroup(9, 0)
	s := newStage(t, 3, id)
	l := s.leader(id)
	s.write(l, id, 1)
	n := s.nodes[l.id%3]
	s.isolate(n, true)
	if err := n.h.Outdated(n.h.Identity().Directory); err != nil {
		t.Fatal(err)
	}
	n.kill()
	n.start()
	n.h.dir.Suspects.SetBound(8)
	s.pass(5 * time.Second)
	if g := n.groups[id]; g.recovery.Suspicion() == 0 || !g.Suspect() {
		t.Fatalf("suspicion %d, and says %t", g.recovery.Suspicion(), g.Suspect())
	}
	s.isolate(n, false)
	n.refilled(id)
}
