package presence

import (
	"strings"
	"testing"
)

// A node that was down when the leader fell asleep answers pings without having promised anything for the group.
func TestAnswersOfAnAbsentNodeMakeNoLease(t *testing.T) {
	s := newScene(t)
	for _, command := range []string{"nodes 3", "cut 2", "tick 5", "cut 3", "join 2"} {
		s.do(strings.Fields(command))
	}
	leader := s.nodes[0]
	if !leader.group.Asleep() || !leader.group.Leased(s.now) {
		t.Fatalf("node 1 %s", leader.show())
	}
	s.now += 10 * testTick
	leader.table.Send(s.now)
	if s.settle(); leader.group.Leased(s.now) {
		t.Error("a lease while it sleeps")
	}
	if leader.group.Wake(); leader.group.Leased(s.now) {
		t.Error("a lease after it has woken")
	}
}

// A replica whose catch-up is postponed is absent too, although its node is up.
func TestAnswersForAPostponedReplicaMakeNoLease(t *testing.T) {
	s := newScene(t)
	for _, command := range []string{"nodes 3", "slots 1 0", "fence 2", "tick 8"} {
		s.do(strings.Fields(command))
	}
	leader := s.nodes[0]
	if !leader.group.Asleep() || !leader.group.Leased(s.now) {
		t.Fatalf("node 1 %s", leader.show())
	}
	s.do([]string{"cut", "3"})
	s.do([]string{"tick", "10"})
	if leader.group.Leased(s.now) {
		t.Error("a lease while it sleeps")
	}
	leader.group.Wake()
	s.do([]string{"tick", "3"})
	if leader.group.Leased(s.now) {
		t.Error("a lease after it has woken")
	}
}
