package placement

import (
	"slices"
	"testing"
)

func TestPlaceAvoidsANodeThatIsFullOfOutgoingReplicas(t *testing.T) {
	nodes := []Node{{ID: 0, Alive: true, MaxReplicas: 2}, {ID: 1, Alive: true}}
	placed := Place(nodes, &Request{Groups: 1, Factor: 1, Total: Load{1: 5}, Outgoing: Load{0: 2}})
	if !slices.Equal(placed[0], []uint8{1}) {
		t.Errorf("got the nodes %v", placed[0])
	}
}

func TestPlanWaitsForOutgoingReplicas(t *testing.T) {
	view := &View{
		Nodes: []Node{{ID: 0, Alive: true, MaxReplicas: 1}, {ID: 1, Alive: true}, {ID: 2, Alive: true, Leaving: true, MaxReplicas: 1}},
		Groups: []Group{
			{ID: 1, Factor: 1, Members: []uint8{0}, Target: []uint8{1}, Preferred: 1},
			{ID: 2, Factor: 2, Members: []uint8{1, 2}, Preferred: 1},
		},
	}
	moves := Plan(view, Limits{})
	if len(moves) != 0 {
		t.Errorf("while node 0 is full: %+v", moves)
	}
	view.Groups[0] = Group{ID: 1, Factor: 1, Members: []uint8{1}, Preferred: 1}
	moves = Plan(view, Limits{})
	if len(moves) != 1 || !slices.Equal(moves[0].Voters, []uint8{0, 1}) {
		t.Errorf("after its replica has left: %+v", moves)
	}
}

func TestHigherFactorKeepsAnOutgoingReplicaOnAFullNode(t *testing.T) {
	view := &View{
		Nodes:  []Node{{ID: 0, Alive: true, MaxReplicas: 1}, {ID: 1, Alive: true}},
		Groups: []Group{{ID: 1, Factor: 2, Members: []uint8{0}, Target: []uint8{1}, Preferred: 1}},
	}
	moves := Plan(view, Limits{})
	if len(moves) != 1 || !slices.Equal(moves[0].Voters, []uint8{0, 1}) {
		t.Errorf("got the moves %+v", moves)
	}
}

func TestPlanCountsTheDestinationOfACanceledMove(t *testing.T) {
	view := &View{
		Nodes: []Node{{ID: 0, Alive: true, MaxReplicas: 1}, {ID: 1, Alive: true}},
		Groups: []Group{
			{ID: 1, Factor: 1, Members: []uint8{1}, Target: []uint8{1}, Destinations: []uint8{0}, Preferred: 1},
			{ID: 2, Factor: 2, Members: []uint8{1}, Preferred: 1},
		},
	}
	moves := Plan(view, Limits{})
	if len(moves) != 0 {
		t.Errorf("while node 0 is full: %+v", moves)
	}
	view.Groups[0] = Group{ID: 1, Factor: 1, Members: []uint8{1}, Preferred: 1}
	moves = Plan(view, Limits{})
	if len(moves) != 1 || !slices.Equal(moves[0].Voters, []uint8{0, 1}) {
		t.Errorf("after its replica has left: %+v", moves)
	}
}

// A higher factor is accepted exactly if the plan can then keep the replica that was leaving node 0.
func TestSpreadAgreesWithThePlanOnAnOutgoingReplica(t *testing.T) {
	for _, limit := range []int{1, 2} {
		view := &View{
			Nodes: []Node{{ID: 0, Alive: true, MaxReplicas: limit}, {ID: 1, Alive: true}},
			Groups: []Group{
				{ID: 1, Factor: 2, Members: []uint8{0}, Target: []uint8{1}, Preferred: 1},
				{ID: 2, Factor: 1, Members: []uint8{0}},
			},
		}
		capacity := Capacity{Staying: Load{0: 1, 1: 1}, Outgoing: Load{0: 1}, Limit: func(id uint8) int { return view.Nodes[id].MaxReplicas }}
		var added Load
		capacity.Spread(&added, 2, []uint8{0, 1}, []uint8{0, 1}, []uint8{1})
		_, refused := capacity.Overflow(&added)
		moves := Plan(view, Limits{})
		if refused != (limit == 1) || refused != (len(moves) == 0) {
			t.Errorf("with a limit of %d: refused is %t, and the moves are %+v", limit, refused, moves)
		}
	}
}
