package replica

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// congest makes the links from a node busy with a large frame, or lets it arrive.
func (s *stage) congest(n *actor, busy bool) {
	for _, o := range s.nodes {
		p := s.pipes[[2]uint64{n.id, o.id}]
		p.held, p.busy = busy && o != n, busy && o != n
	}
}

func TestEntrySlowerThanTheElectionTimeoutCommits(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	g := l.groups[5]
	term := g.Status().Term
	c := submit(t, g, 2)
	s.congest(l, true)
	s.pass(10 * time.Second)
	if g.Leased() {
		t.Error("the lease was renewed without an answer")
	}
	s.congest(l, false)
	s.pass(time.Second)
	if err := c.wait(t); err != nil || g.Status().Term != term {
		t.Errorf("%v; term %d became %d", err, term, g.Status().Term)
	}
}

func TestLeaderThatDiesWithinALargeFrameIsReplaced(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	submit(t, l.groups[5], 1)
	s.congest(l, true)
	s.pass(3 * time.Second)
	for _, p := range s.pipes {
		p.busy = false
	}
	s.isolate(l, true)
	s.write(s.leader(5, l), 5, 2)
	s.until("its end as the leader", 3*time.Second, func() bool { return l.groups[5].Status().Role != Leader })
}

// A follower that is being probed answers heartbeats, but not yet a large append. Raft would repeat that for each of them.
func TestLargeAppendIsNotRepeatedWithEveryHeartbeat(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	n, sent := s.nodes[l.id%3], 0
	link := s.pipes[[2]uint64{l.id, n.id}]
	link.drops = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgApp && len(m.Entries) > 0 {
			sent++
			return true
		}
		return false
	}
	c := newCommand(2)
	c.pad = largeAppend
	if err := l.groups[5].Submit(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	s.settle()
	l.groups[5].reportUnreachable(n.id)
	s.pass(1500 * time.Millisecond)
	if sent < 1 || sent > 3 {
		t.Errorf("sent %d times during 15 heartbeats", sent)
	}
	link.drops = nil
	s.until("the entry on the follower", 2*time.Second, func() bool { return len(n.ms[5].list()) == 2 })
}

// trickle delivers the oldest frame of a held link on every tick.
func (s *stage) trickle(p *pipe, ticks int) {
	for range ticks {
		if len(p.queue) > 0 {
			deliver := p.queue[0]
			p.queue = p.queue[1:]
			deliver()
		}
		s.pass(stageTick)
	}
}

func TestProbeIsNotRepeatedWhileItIsOnTheLink(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	n, sent := s.nodes[l.id%3], 0
	link := s.pipes[[2]uint64{l.id, n.id}]
	link.drops = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp }
	s.write(l, 5, 2)
	link.held, link.busy = true, true
	s.pass(2 * time.Second)
	link.drops = func(m *raftpb.Message) bool {
		sent += min(1, len(m.Entries))
		return false
	}
	l.groups[5].reportUnreachable(n.id)
	s.trickle(link, 20)
	if sent != 1 {
		t.Errorf("sent %d times", sent)
	}
	link.held, link.busy = false, false
	s.until("the entry on the follower", time.Second, func() bool { return len(n.ms[5].list()) == 2 })
}

func TestCongestionDoesNotRepeatTheProbeOfAnEmptyLog(t *testing.T) {
	s := newStage(t, 3, 5)
	n, sent := s.nodes[2], 0
	s.isolate(n, true)
	l := s.leader(5, n)
	link := s.pipes[[2]uint64{l.id, n.id}]
	link.busy, link.drops = true, func(m *raftpb.Message) bool {
		sent += min(1, len(m.Entries))
		return true
	}
	g := l.groups[5]
	from, term := g.members.Load().OnNode(n.id), g.Status().Term
	rejected := g.rn.Status().Progress[from].Next - 1
	g.step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &from, Term: &term, Index: &rejected, Reject: new(true)})
	for v := range uint64(10) {
		s.write(l, 5, v+1)
		s.pass(stageTick)
	}
	if sent != 1 {
		t.Errorf("sent %d times", sent)
	}
}

func TestSuspectKeepsItsGoalWhileTheLinkIsCongested(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	s.write(l, 5, 1)
	n := s.nodes[l.id%3]
	g, link := n.groups[5], s.pipes[[2]uint64{l.id, n.id}]
	g.markSuspect(nodedir.VotesLost, "test")
	s.until("the goal", time.Second, func() bool { return !g.recovery.Muted() })
	link.drops = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp }
	s.write(l, 5, 2)
	link.held, link.busy = true, true
	s.pass(1500 * time.Millisecond)
	if g.recovery.Muted() {
		t.Error("the goal was dropped while entries were arriving")
	}
	link.busy = false
	s.until("the timeout of a silent leader", 1200*time.Millisecond, func() bool { return g.recovery.Leader() == 0 })
}

func TestNodeOnACongestedLinkIsAliveUntilItHangs(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	n := s.nodes[l.id%3]
	s.pass(time.Second)
	s.congest(l, true)
	for range 50 {
		s.pass(stageTick)
		if !l.h.Alive(n.id) || !n.h.Alive(l.id) {
			t.Fatalf("the receiver is alive: %t, the sender: %t", l.h.Alive(n.id), n.h.Alive(l.id))
		}
	}
	if l.groups[5].Leased() {
		t.Error("the lease was renewed without an answer to a ping")
	}
	n.paused = true
	s.until("the timeout of the hung receiver", time.Second, func() bool { return !l.h.Alive(n.id) })
	n.paused = false
	s.until("its return", time.Second, func() bool { return l.h.Alive(n.id) })
	s.pipes[[2]uint64{l.id, n.id}].busy = false
	s.until("the timeout of a link that carries nothing", 1100*time.Millisecond, func() bool { return !l.h.Alive(n.id) && !n.h.Alive(l.id) })
}

func TestLateAnswersKeepANodeAlive(t *testing.T) {
	s := newStage(t, 3, 5)
	s.leader(5)
	link := s.pipes[[2]uint64{1, 2}]
	link.held = true
	s.pass(3 * time.Second)
	s.trickle(link, 10)
	if !s.nodes[0].h.Alive(2) || !s.nodes[1].h.Alive(1) {
		t.Error("a node whose answers arrive late counts as dead")
	}
}

func TestPausesOfACongestedLinkDoNotAddUp(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	n := s.nodes[l.id%3]
	s.until("sleep", 10*time.Second, func() bool { return s.asleep(5) })
	link := s.pipes[[2]uint64{l.id, n.id}]
	link.held = true
	for tick := range 40 {
		link.busy = tick%5 == 0
		s.pass(stageTick)
	}
	if leader := n.groups[5].Status().Leader; leader != l.id {
		t.Errorf("the follower's leader is %d, want %d", leader, l.id)
	}
}
