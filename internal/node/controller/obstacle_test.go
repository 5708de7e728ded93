package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
)

func (r *rig) obstacle(node uint8, want string) {
	r.t.Helper()
	if got := DrainObstacle(r.cat(), r.view, node); !strings.Contains(got, want) || want == "" && got != "" {
		r.t.Errorf("obstacle %q, want %q", got, want)
	}
}

func TestMoveWithoutLeaderMayNeedItsDestination(t *testing.T) {
	r := newRig(t, 3).seed()
	ref := r.topic("t", 1, 1)
	source := r.group(ref).Members[0]
	destination := (source + 1) % 3
	from, to := fmt.Sprint("n", source), fmt.Sprint("n", destination)
	r.must(StartMove(r.cat(), r.view, ref, from, to))

	r.view.Nodes[source] = NodeStatus{}
	r.refused("may have the only complete replica")(r.remove(from, RemoveOptions{Dead: true}))

	r.view.Nodes[source], r.view.Nodes[destination] = NodeStatus{Alive: true}, NodeStatus{}
	if _, err := r.remove(to, RemoveOptions{Dead: true}); err != nil {
		t.Errorf("the destination is a learner: %v", err)
	}
	r.refused("has a quorum")(DiscardPartition(r.cat(), r.view, ref))
	r.view.Moves = map[replica.GroupID]Progress{ref.Group(): {Leaderless: true}}
	r.refused("start a node named " + to)(r.remove(to, RemoveOptions{Dead: true}))
	r.obstacle(destination, "has no quorum: start "+to)
	r.must(DiscardPartition(r.cat(), r.view, ref))
}

func TestDrainNamesItsObstacle(t *testing.T) {
	r := newRig(t, 3).seed()
	ref := r.topic("t", 1, 3)
	r.join(1)
	r.finish()
	r.must(r.remove("n0", RemoveOptions{}))
	r.obstacle(0, "")
	r.view.Nodes[3] = NodeStatus{}
	r.obstacle(0, "no reachable node can take partition 0 of kafka/t: start n3")
	r.view.Nodes[3] = NodeStatus{Alive: true}
	r.decide()
	r.view.Moves = map[replica.GroupID]Progress{ref.Group(): {Stalled: true}}
	r.obstacle(0, "the move of partition 0 of kafka/t is stalled")
	r.view.Moves[ref.Group()] = Progress{Leaderless: true, Stalled: true}
	r.obstacle(0, "has no leader")
	r.view.Moves = nil
	r.finish()
	r.view.Nodes[3] = NodeStatus{}
	r.obstacle(0, "no reachable node can take the metadata group: start n3")
}

func TestDrainNamesTheBlockedDrainOfAnotherVoter(t *testing.T) {
	r := newRig(t, 3).seed()
	ref := r.topic("t", 1, 1)
	holder := r.group(ref).Members[0]
	empty := (holder + 1) % 3
	r.must(r.remove(fmt.Sprint("n", holder), RemoveOptions{}))
	r.must(r.remove(fmt.Sprint("n", empty), RemoveOptions{}))
	r.decide()
	r.obstacle(empty, "")
	r.view.Moves = map[replica.GroupID]Progress{ref.Group(): {Leaderless: true, Stalled: true}}
	r.obstacle(empty, fmt.Sprintf("after node n%d is drained, but partition 0 of kafka/t has no leader", holder))
}
