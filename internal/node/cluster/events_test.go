package cluster

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
)

func TestEventsOfANodesLife(t *testing.T) {
	var events Events
	f := NewFailoverLog(slog.New(slog.DiscardHandler), &events, 1)
	for _, step := range []struct {
		others []ObservedNode
		want   string
	}{
		{nil, "a was elected controller."},
		{[]ObservedNode{{ID: 2, Name: "b", Alive: true}}, "b joined the cluster."},
		{[]ObservedNode{{ID: 2, Name: "b"}}, "b is unreachable."},
		{[]ObservedNode{{ID: 2, Name: "b", Alive: true}}, "b is back online."},
		{[]ObservedNode{{ID: 2, Name: "b", Alive: true, Draining: true}}, "b is draining."},
		{nil, "b left the cluster."},
	} {
		before, nodes := len(events.Latest()), append(step.others, ObservedNode{ID: 1, Name: "a", Alive: true, Voter: true})
		for range 2 {
			f.Observe(Observation{Nodes: nodes, Leader: 1, Term: 1, Partitions: slices.Values([]PartitionLeader{})})
		}
		if got := events.Latest(); len(got) != before+1 || got[0].Text != step.want || got[0].Bad == events.Lost("b").IsZero() {
			t.Fatalf("want %q, got %v", step.want, got)
		}
	}
	for i := range 150 {
		events.Note("", fmt.Sprint(i))
	}
	if got := events.Latest(); len(got) != 100 || got[0].Text != "149" || got[99].Text != "50" {
		t.Errorf("kept %v", got)
	}
}
