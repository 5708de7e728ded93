package replica

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/presence"
)

func hasClock(g *Group) bool { return g.ticks }

// dropMessages makes every election and transfer fail, while pings still arrive.
func (s *stage) dropMessages(drop bool) {
	for _, p := range s.pipes {
		p.drops = func(*raftpb.Message) bool { return drop }
	}
}

func TestNewGroupsWaitForASlot(t *testing.T) {
	s := newStage(t, 3, idsOnOneShard(2*presence.InitialSlots)...)
	s.settle()
	if awake := s.nodes[0].count(hasClock); awake != presence.InitialSlots {
		t.Errorf("%d groups are awake", awake)
	}
	s.until("sleep", 10*time.Second, s.allAsleep)
}

func TestSilentLeaderIsNotNamedBeforeTheGroupsTurn(t *testing.T) {
	s := newCrowdedStage(t, 4*presence.InitialSlots)
	leader, follower := s.nodes[0], s.nodes[1]
	last := follower.groups[s.ids[len(s.ids)-1]]
	s.pass(time.Second)
	s.dropMessages(true)
	leader.paused = true
	s.until("silence", 2*time.Second, func() bool { return follower.count(hasClock) > 0 })
	if awake := follower.count(hasClock); awake != presence.InitialSlots {
		t.Errorf("%d groups have woken", awake)
	}
	if !last.presence.Asleep() || last.Status().Leader != 0 || last.hasReadyLeader() {
		t.Errorf("before its turn: asleep=%v, %+v", last.presence.Asleep(), last.Status())
	}
	leader.paused = false
	s.dropMessages(false)
	s.until("sleep", 5*time.Second, func() bool {
		if !last.presence.Asleep() {
			t.Fatal("a group has woken although its leader returned before its turn")
		}
		return s.allAsleep()
	})
	if named := last.Status().Leader; named != leader.id {
		t.Errorf("the follower names node %d", named)
	}
}

func TestSilentFollowerWakesNoLeader(t *testing.T) {
	s := newCrowdedStage(t, 1)
	s.nodes[1].paused = true
	s.pass(2 * time.Second)
	s.nodes[1].paused = false
	for range 10 {
		s.pass(stageTick)
		if !s.allAsleep() {
			t.Fatal("the group has woken")
		}
	}
}

// The followers may have elected another leader meanwhile, and may no longer have a replica that could say so.
func TestLeaderThatHasLostItsQuorumGetsNoLeaseInItsSleep(t *testing.T) {
	s := newCrowdedStage(t, 4*presence.MaxSlots)
	leader := s.nodes[0]
	last := leader.groups[s.ids[len(s.ids)-1]]
	s.pass(time.Second)
	s.nodes[1].paused = true
	s.nodes[2].paused = true
	s.until("silence", 2*time.Second, func() bool { return leader.count(hasClock) > 0 })
	s.nodes[1].paused = false
	s.nodes[2].paused = false
	s.pass(3 * time.Second)
	if !last.presence.Asleep() || last.Leased() {
		t.Fatalf("asleep=%v, leased=%v", last.presence.Asleep(), last.Leased())
	}
	last.presence.Wake()
	if last.Leased() {
		t.Fatal("pings alone have renewed the lease")
	}
	s.until("a lease", time.Second, last.Leased)
}

func TestLostQuorumKeepsFewGroupsAwake(t *testing.T) {
	s := newCrowdedStage(t, 2*presence.MaxSlots)
	survivor := s.nodes[0]
	s.nodes[1].kill()
	s.nodes[2].kill()
	s.until("step down", 20*time.Second, func() bool { return survivor.count(func(g *Group) bool { return g.leadTerm != 0 }) == 0 })
	s.pass(stageTick)
	if awake := survivor.count(func(g *Group) bool { return !g.presence.Dormant() }); awake > presence.MaxSlots {
		t.Errorf("%d groups are awake", awake)
	}
	s.nodes[1].start()
	s.until("sleep", 20*time.Second, s.allAsleep)
}

// A restarted node answers pings long before it has opened all its replicas.
func TestLeadersSleepUntilAReplicaIsOpened(t *testing.T) {
	s := newCrowdedStage(t, 2*presence.MaxSlots)
	leader, back := s.nodes[0], s.nodes[2]
	all := s.ids
	back.kill()
	s.ids = all[:1]
	back.start()
	s.ids = all
	for _, id := range all {
		s.write(leader, id, 1)
	}
	for range 8 {
		s.pass(time.Second)
		// Those whose slots have just expired need a few ticks to fall asleep.
		s.until("sleep", 5*stageTick, func() bool { return leader.count(hasClock) <= presence.MaxSlots })
		if leased := leader.count((*Group).Leased); leased != len(all) {
			t.Fatalf("%d groups have a lease", leased)
		}
	}
	if !leader.h.BackloggedWithin(time.Second) {
		t.Error("the host reports no backlog")
	}
	for _, id := range all[1:] {
		if g := leader.groups[id]; g.presence.Asleep() && (g.responsive(back.id) || g.progress()[back.id-1].Active) {
			t.Fatalf("a transfer of group %v could choose a replica that is not open", id)
		}
	}
	for _, id := range all[1:] {
		back.open(id)
	}
	s.until("catch-up", 5*time.Second, func() bool {
		return s.allAsleep() && back.count(func(g *Group) bool { return len(back.ms[g.cfg.ID].list()) == 0 }) == 0
	})
	s.until("an empty backlog", 2*time.Second, func() bool { return !leader.h.BackloggedWithin(time.Second) })
}

func TestLateShardWakesFewerGroups(t *testing.T) {
	s := newCrowdedStage(t, 4*presence.InitialSlots)
	s.dropMessages(true)
	s.nodes[0].kill()
	for range 10 {
		for _, n := range s.nodes {
			n.clock.Advance(2 * stageTick)
		}
		s.settle()
	}
	if awake := s.nodes[1].count(hasClock); awake == 0 || awake >= presence.InitialSlots {
		t.Errorf("%d groups are awake", awake)
	}
}

func TestGroupsInUseAreElectedFirst(t *testing.T) {
	s := newCrowdedStage(t, 4*presence.InitialSlots)
	survivor := s.nodes[1]
	fromEnd := func(i int) *Group { return survivor.groups[s.ids[len(s.ids)-i]] }
	written, described, submitted, unused := fromEnd(1), fromEnd(2), fromEnd(3), fromEnd(4)
	s.write(s.nodes[0], written.cfg.ID, 1)
	s.until("sleep", 5*time.Second, s.allAsleep)
	s.dropMessages(true)
	s.nodes[0].kill()
	s.until("silence", 2*time.Second, func() bool { return survivor.count(hasClock) > 0 })
	described.PrioritizeElection()
	submit(t, submitted, 1)
	s.settle()
	if !written.ticks || !described.ticks || !submitted.ticks || unused.ticks {
		t.Errorf("awake: written=%v described=%v submitted=%v unused=%v", written.ticks, described.ticks, submitted.ticks, unused.ticks)
	}
}

// Only ticks end the hold of a replica that has just lost its leader.
func TestGroupWithoutASlotHoldsNoRequest(t *testing.T) {
	s := newCrowdedStage(t, 2*presence.InitialSlots)
	survivor := s.nodes[1]
	s.pass(time.Second)
	s.dropMessages(true)
	for _, g := range survivor.groups {
		g.PrioritizeElection()
	}
	s.nodes[0].kill()
	s.nodes[0].start()
	s.settle()
	last := survivor.groups[s.ids[len(s.ids)-1]]
	c := submit(t, last, 1)
	s.settle()
	if !last.presence.Dormant() || len(last.in) > 0 {
		t.Fatalf("dormant=%v, with %d held requests", last.presence.Dormant(), len(last.in))
	}
	if err := c.wait(t); !errors.Is(err, ErrNotAdmitted) {
		t.Errorf("outcome: %v", err)
	}
}

func TestUnfitLeadersHandOverInTurn(t *testing.T) {
	s := newCrowdedStage(t, 4*presence.InitialSlots)
	slow := s.nodes[0]
	s.pass(time.Second)
	for _, other := range s.nodes[1:] {
		slow.h.SetCondition(other.id, 0)
		other.h.SetCondition(slow.id, health.DiskSlow)
	}
	slow.h.SetFault(health.DiskSlow, true)
	slow.h.ReviewLeaderships()
	s.settle()
	if awake := slow.count(hasClock); awake != presence.InitialSlots {
		t.Errorf("%d leaders have woken", awake)
	}
	s.until("transfers", 5*time.Second, func() bool { return slow.count(func(g *Group) bool { return g.leadTerm != 0 }) == 0 })
}
