package replica

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// congest delivers the appends of a node that have waited. While busy, further ones wait.
func (s *stage) congest(n *actor, busy bool) {
	for _, o := range s.nodes {
		p := s.pipes[[2]uint64{n.id, o.id}]
		waited := p.appends
		p.saturated, p.appends = busy, nil
		s.put(n.id, o.id, func(h *Host) { h.Step(n.id, waited) })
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
	if n := s.nodes[l.id%3]; !g.Leased() || !l.h.Alive(n.id) || !n.h.Alive(l.id) {
		t.Error("waiting appends have cost the lease, or made a node count as dead")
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
		if m.GetType() == raftpb.MsgApp {
			sent += len(m.Entries)
			return true
		}
		return false
	}
	c := newCommand(2)
	c.pad = 4 * maxSizePerMsg
	if err := l.groups[5].Submit(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	s.settle()
	l.groups[5].reportUnreachable(n.id)
	s.pass(1500 * time.Millisecond)
	if sent != 1 {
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

func TestSuspectKeepsItsGoalWhileTheLinkIsCongested(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	g := s.nodes[l.id%3].groups[5]
	s.congest(l, true)
	submit(t, l.groups[5], 1)
	s.settle()
	g.markSuspect(nodedir.VotesLost, "test")
	s.until("the goal", time.Second, func() bool { return !g.recovery.Muted() })
	if s.pass(5 * time.Second); g.recovery.Muted() || !g.Suspect() {
		t.Errorf("while its entries wait, it is muted: %t, suspect: %t", g.recovery.Muted(), g.Suspect())
	}
	s.congest(l, false)
	s.until("recovery", 5*time.Second, func() bool { return !g.Suspect() })
}

// A node whose data connections cannot be dialed opens its control connection again and again, but sends nothing on it.
func TestRepeatedHandshakesDoNotKeepALeader(t *testing.T) {
	s := newCrowdedStage(t, 1)
	l := s.nodes[0]
	s.isolate(l, true)
	for range 6 {
		s.meet(l, s.nodes[1])
		s.meet(l, s.nodes[2])
		s.pass(5 * stageTick)
	}
	if leader := s.nodes[1].groups[s.ids[0]].Status().Leader; leader <= l.id {
		t.Errorf("the leader is %d", leader)
	}
}

const (
	laggingEntries, laggingEntrySize = 8, 200 << 10
	laggingInbox                     = 4 << 20 // of the follower only
)

// newLaggingStage restarts the last node, with a small inbox, after the first has written to all groups.
func newLaggingStage(t *testing.T, groups int) (s *stage, leader, follower *actor) {
	var ids []GroupID
	for id := range GroupID(groups) {
		ids = append(ids, id+1)
	}
	s = newStage(t, 3, ids...)
	leader, follower = s.nodes[0], s.nodes[2]
	for _, id := range ids {
		leader.groups[id].shard.doFor(leader.groups[id], (*Group).campaign)
	}
	s.until("sleep", 10*time.Second, s.allAsleep)
	follower.kill()
	for i := range groups * laggingEntries {
		c := newCommand(uint64(i + 1))
		c.pad = laggingEntrySize
		if err := leader.groups[ids[i%groups]].Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		s.settle()
	}
	leader.h.Lost(follower.id)
	follower.start()
	for _, shard := range follower.h.shards {
		shard.inbox.maxPeer = laggingInbox
	}
	return s, leader, follower
}

func (n *actor) caughtUp() int {
	return n.count(func(g *Group) bool { return len(n.ms[g.cfg.ID].list()) == laggingEntries })
}

func TestCatchUpStaysWithinTheFollowersWindow(t *testing.T) {
	const groups = 12
	s, l, n := newLaggingStage(t, groups)
	sent := 0
	for round := 0; n.caughtUp() < groups; round++ {
		s.congest(l, true)
		s.pass(4 * time.Second) // longer than a grant lasts once its entries have left
		queued := 0
		for _, m := range s.pipes[[2]uint64{l.id, n.id}].appends {
			queued += len(m.Raft.Entries)
		}
		if sent += queued; queued*laggingEntrySize > laggingInbox/2+maxSizePerMsg || round > groups {
			t.Fatalf("round %d: %d entries are queued", round, queued)
		}
	}
	if sent != groups*laggingEntries {
		t.Errorf("sent %d entries for %d", sent, groups*laggingEntries)
	}
}

func TestStuckFollowersDoNotKeepTheWindow(t *testing.T) {
	const groups = 6
	s, l, n := newLaggingStage(t, groups)
	link, stuck := s.pipes[[2]uint64{l.id, n.id}], map[GroupID]bool{}
	s.until("the first reads", time.Second, func() bool {
		for _, m := range link.appends {
			if len(m.Raft.Entries) > 0 {
				stuck[m.Group] = true
			}
		}
		if len(stuck) == 0 {
			s.congest(l, true)
		}
		return len(stuck) > 0
	})
	s.until("the other groups' catch-up", 5*time.Second, func() bool {
		link.appends = slices.DeleteFunc(link.appends, func(m Message) bool { return stuck[m.Group] })
		s.congest(l, true)
		return len(stuck) < groups && n.caughtUp() == groups-len(stuck)
	})
	s.congest(l, false)
	s.until("the stuck groups' catch-up", time.Second, func() bool { return n.caughtUp() == groups })
}
