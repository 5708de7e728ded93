package controller

import (
	"fmt"
	"testing"
)

type lists = map[uint32][]uint8

// reassign carries out a request for the topic "t", and checks the refusal of partition 0. An empty one means that nothing is refused.
func (r *rig) reassign(replicas lists, refusal string) {
	r.t.Helper()
	plan := Reassign(r.cat(), r.view, Reassignment{Topic: r.cat().KafkaTopic("t"), Replicas: replicas})
	if refusal != "" {
		r.refused(refusal)(Command{}, plan.Refused[0])
	} else if len(plan.Refused) > 0 {
		r.t.Fatal(plan.Refused)
	}
	if len(plan.Targets) > 0 {
		r.must(plan.Command(), nil)
	}
}

// expectReplicas checks the factor and the replicas of "t", once the controller has nothing left to do.
func (r *rig) expectReplicas(want string) {
	r.t.Helper()
	r.converge()
	t := r.cat().KafkaTopic("t")
	got := fmt.Sprint(r.cat().ReplicationFactor(t))
	for _, p := range t.Partitions {
		got += fmt.Sprint(" ", p.Replicas())
	}
	if got != want {
		r.t.Errorf("got %s, want %s", got, want)
	}
}

func TestReassignmentOfAllPartitionsChangesTheFactor(t *testing.T) {
	r := newRig(t, 4).seed()
	r.topic("t", 2, 1)
	raise := lists{0: {3, 1, 0}, 1: {1, 2, 3}}
	r.reassign(lists{0: {0, 1}}, "whippet topic alter-config")
	r.reassign(lists{0: {0, 1}, 1: {0, 1, 2}}, "the same number")
	r.reassign(lists{0: {0, 1}, 1: {0, 9}}, "the same number")
	for range 2 {
		r.reassign(raise, "")
	}
	r.expectReplicas("3 [3 1 0] [1 2 3]")

	r.view.Nodes[3] = NodeStatus{}
	r.reassign(lists{0: {3}, 1: {2}}, "would have no quorum")
	r.reassign(lists{0: {0}, 1: {2}}, "")
	r.expectReplicas("1 [0] [2]")

	r.reassign(lists{0: {0, 1}, 1: {2, 1}}, "")
	r.reassign(lists{0: nil}, "the same number")
	r.reassign(lists{0: nil, 1: nil}, "")
	r.expectReplicas("1 [0] [2]")
}

func TestUnderReplicationDoesNotBecomeTheFactor(t *testing.T) {
	r := newRig(t, 1).seed()
	r.topic("t", 1, 0)
	r.join(2)
	r.reassign(lists{0: {1}}, "has yet to reach it")
	r.decide()
	r.reassign(lists{0: nil}, "has yet to reach it")
	r.expectReplicas("3 [0 1 2]")
}
