package replica

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/presence"
)

func idsOnOneShard(n int) (ids []GroupID) {
	for id, shards := GroupID(1), testConfig(nil).Shards; len(ids) < n; id++ {
		if id.Shard(shards) == 1 {
			ids = append(ids, id)
		}
	}
	return ids
}

// newCrowdedStage returns three nodes with n sleeping groups on one shard, all led by the first node.
func newCrowdedStage(t *testing.T, n int) *stage {
	ids := idsOnOneShard(n)
	s := newStage(t, 3, ids...)
	for _, id := range ids {
		g := s.nodes[0].groups[id]
		g.shard.doFor(g, (*Group).campaign)
	}
	s.until("sleep", 10*time.Second, s.allAsleep)
	return s
}

func (s *stage) allAsleep() bool {
	return !slices.ContainsFunc(s.ids, func(id GroupID) bool { return !s.asleep(id) })
}

func (n *actor) count(holds func(*Group) bool) (count int) {
	for _, g := range n.groups {
		if holds(g) {
			count++
		}
	}
	return count
}

func TestLossAndReturnOfANodeWakeFewGroupsAtATime(t *testing.T) {
	s := newCrowdedStage(t, 3*presence.MaxSlots)
	gone, survivor := s.nodes[0], s.nodes[1]
	awaitSleep := func(what string, inProgress, pending func(*Group) bool) {
		s.until(what, 20*time.Second, func() bool {
			if n := survivor.count(inProgress); n > presence.MaxSlots {
				t.Fatalf("%s: %d groups at once", what, n)
			}
			return s.allAsleep() && survivor.count(pending) == 0
		})
	}
	gone.kill()
	// On a stage, an election is only visible while its messages are lost.
	link := s.pipes[[2]uint64{survivor.id, s.nodes[2].id}]
	link.drops = func(*raftpb.Message) bool { return true }
	s.pass(13 * stageTick)
	link.drops = nil
	awaitSleep("elections",
		func(g *Group) bool { return g.ticks && g.leader.Load() == 0 }, func(g *Group) bool { return g.leader.Load() == gone.id })
	gone.start()
	awaitSleep("catch-up",
		func(g *Group) bool { return g.leadTerm != 0 && !g.presence.Asleep() },
		func(g *Group) bool { return gone.groups[g.cfg.ID].applied.Load() < g.applied.Load() })
}

func TestCrowdedShardSleepsSoonAfterWrites(t *testing.T) {
	s := newCrowdedStage(t, 2*crowded)
	for _, id := range s.ids {
		s.write(s.nodes[0], id, 1)
	}
	s.until("sleep", 5*stageTick, s.allAsleep)
}

func TestGroupSleepsWithoutAFollower(t *testing.T) {
	s := newCrowdedStage(t, 1)
	id, leader, gone, other := s.ids[0], s.nodes[0], s.nodes[1], s.nodes[2]
	g := leader.groups[id]
	outOfSync := func() bool { return leader.h.OutOfSync().Has(Location{id, gone.id}) }
	gone.kill()
	s.until("follower down", 2*time.Second, func() bool {
		if !s.asleep(id) || !g.Leased() {
			t.Fatal("the group has woken, or lost its lease")
		}
		return g.down(gone.id)
	})
	if g.progress()[gone.id-1].Active {
		t.Error("the dead follower counts as active")
	}
	s.write(leader, id, 1)
	s.until("sleep", 5*time.Second, s.allAsleep)
	if s.pass(time.Second); !outOfSync() {
		t.Error("the dead follower counts as in sync")
	}
	gone.start()
	s.until("catch-up", 8*stageTick, func() bool { return len(gone.ms[id].list()) == 1 && !outOfSync() })

	s.until("sleep", 5*time.Second, s.allAsleep)
	gone.kill()
	other.kill()
	s.until("step down", 5*time.Second, func() bool { return g.leadTerm == 0 })
}

// The returning node takes longer than an election timeout to write what it has missed.
func TestSlowlyReturningNodeWakesFewGroups(t *testing.T) {
	s := newCrowdedStage(t, 3*presence.MaxSlots)
	leader, back := s.nodes[0], s.nodes[2]
	back.kill()
	for _, id := range s.ids {
		s.write(leader, id, 1)
	}
	s.until("sleep", 10*time.Second, s.allAsleep)
	s.pipes[[2]uint64{leader.id, back.id}].saturated = true
	back.start()
	s.pass(2500 * time.Millisecond)
	for _, n := range s.nodes {
		if awake := n.count(func(g *Group) bool { return g.ticks }); awake != presence.MaxSlots {
			t.Errorf("%d groups are awake on node %d", awake, n.id)
		}
	}
	s.congest(leader, false)
	s.until("catch-up", 3*time.Second, func() bool {
		return back.count(func(g *Group) bool { return len(back.ms[g.cfg.ID].list()) == 0 }) == 0
	})
}

func TestReopenedReplicasElectLeadersInTurnOrOnRequest(t *testing.T) {
	s := newCrowdedStage(t, 3*presence.MaxSlots)
	for _, n := range s.nodes {
		n.kill()
	}
	for _, n := range s.nodes {
		n.start()
	}
	n := s.nodes[0]
	last := n.groups[s.ids[len(s.ids)-1]]
	submit(t, last, 1)
	if s.settle(); !last.ticks {
		t.Error("a request has not woken its replica")
	}
	s.until("leaders", 10*time.Second, func() bool { return n.count(func(g *Group) bool { return g.leader.Load() == 0 }) == 0 })
}
