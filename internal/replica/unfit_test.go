package replica

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/health"
)

// reportConditions gives conditions to the nodes from first on, and tells all nodes. The remaining ones are healthy.
func (s *stage) reportConditions(first *actor, conditions ...health.Condition) {
	conditions = slices.Concat(conditions, make([]health.Condition, len(s.nodes)))
	for _, n := range s.nodes {
		for i := range s.nodes {
			n.h.SetCondition(s.nodes[(int(first.id)-1+i)%len(s.nodes)].id, conditions[i])
		}
		n.h.ReviewLeaderships()
	}
}

// hangWriters stops the workers that flush.
func (n *actor) hangWriters() (resume func()) {
	all := n.h.hands
	n.h.hands = slices.DeleteFunc(slices.Clone(all), func(w Worker) bool { return strings.Contains(w.Name, "writer") })
	return func() { n.h.hands = all }
}

func TestSleepingLeaderYieldsOnlyToAFitterVoter(t *testing.T) {
	const id, hung, slow, full, noStore = 5, health.DiskHung, health.DiskSlow, health.DiskFull, health.NoObjectStore
	for _, tt := range []struct {
		conditions []health.Condition // the leader's first
		moves      bool
	}{
		{[]health.Condition{hung, 0, 0}, true},
		{[]health.Condition{slow, 0, 0}, true},
		{[]health.Condition{full, noStore, 0}, true},
		{[]health.Condition{noStore, full, 0}, true},
		{[]health.Condition{noStore, 0}, true},
		{[]health.Condition{hung, 0}, false},
		{[]health.Condition{slow, full, 0}, false},
		{[]health.Condition{full, full, full}, false},
		{[]health.Condition{noStore, noStore, health.NoKafkaListener}, false},
	} {
		s := newUnseededStage(t, len(tt.conditions), id)
		l := s.leader(id)
		s.until("sleep", 10*time.Second, func() bool { return s.asleep(id) })
		want := l.groups[id].Status().Term
		if s.reportConditions(l, tt.conditions...); tt.moves {
			want++
			s.until("new leader", 3*stageTick, func() bool { s.checkLeases(id); return s.leads(id, l) })
		}
		s.pass(5 * time.Second)
		if term := l.groups[id].Status().Term; term != want || !s.asleep(id) {
			t.Errorf("%v: term %d, want %d; asleep: %v", tt.conditions, term, want, s.asleep(id))
		}
	}
}

func TestHungLeaderAbandonsItsWrites(t *testing.T) {
	const id = 5
	s := newStage(t, 3, id)
	l := s.leader(id)
	g := l.groups[id]
	g.SetPersisted(true)
	s.settle()
	resume := l.hangWriters()
	defer resume()
	c := submit(t, g, 1)
	s.settle()
	s.reportConditions(l, health.DiskHung)
	s.until("new leader", 5*stageTick, func() bool { s.checkLeases(id); return s.leads(id, l) })
	if err := c.wait(t); !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("the abandoned write: %v", err)
	}
	next, appends := s.leader(id, l), 0
	s.pipes[[2]uint64{next.id, l.id}].drops = func(m *raftpb.Message) bool { appends += len(m.Entries); return false }
	s.write(next, id, 2)
	if s.pass(5 * time.Second); appends > 2 || g.jobs.len() > maxHungJobs+1 {
		t.Errorf("the hung node was sent %d entries, and has queued %d jobs", appends, g.jobs.len())
	}
	resume()
	s.reportConditions(l)
	s.until("catch-up", 5*stageTick, func() bool { return len(l.ms[id].list()) == 2 })
}

func TestUnfitReplicaLeavesTheElectionToOthers(t *testing.T) {
	ids := []GroupID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}
	s := newStage(t, 3, ids...)
	sick := s.nodes[0]
	s.pass(2 * stageTick)
	s.reportConditions(sick, health.DiskSlow)
	for _, id := range ids {
		sick.groups[id].presence.Prefer(0, true)
	}
	for _, id := range ids {
		s.leader(id)
	}
	if n := sick.h.elected.Load(); n != 0 {
		t.Errorf("the slow node has won %d elections", n)
	}
}

func TestSlowFollowerPausesOnlyWhileItIsNotNeeded(t *testing.T) {
	const id = 5
	for nodes, pauses := range map[int]bool{2: false, 3: true} {
		s := newUnseededStage(t, nodes, id)
		l := s.leader(id)
		slow := s.nodes[int(l.id)%nodes]
		s.reportConditions(slow, health.DiskSlow)
		s.write(l, id, 1)
		took := s.until("the entry", 4*time.Second, func() bool { return len(slow.ms[id].list()) == 1 })
		if paused := took > time.Second; paused != pauses {
			t.Errorf("one of %d replicas got the entry after %v", nodes, took)
		}
	}
}
