package cluster

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/wire"
)

func TestRosterWithGapsAndJoiningNodes(t *testing.T) {
	t.Parallel()
	node := func(id uint8, name string, joining bool) Node {
		return Node{Node: config.Node{ReplicaID: id, Name: name}, Joining: joining}
	}
	m := New(Config{Self: 4})
	if err := m.SetNodes([]Node{node(9, "d", false), node(4, "self", true), node(2, "b", true), node(1, "a", false)}); err != nil {
		t.Fatal(err)
	}
	if got := m.Others(); !slices.Equal(got, []uint64{2, 10}) {
		t.Errorf("others: %v", got)
	}
	if m.Name(3) != "b" || m.Find("d") != 10 || m.Name(1) != "" {
		t.Error("a node is not found, or one that does not exist is")
	}
	order, roster := Positions(m), m.Roster(netip.Addr{}, 10)
	if order.Of(0) != wire.NoNode || order.Of(3) != wire.NoNode || len(roster.Nodes) != 3 || roster.Leader().Name != "d" {
		t.Errorf("order %v, roster %+v", order, roster)
	}
	for _, id := range order {
		if got := roster.Nodes[order.Of(id)].Name; got != m.Name(id) {
			t.Errorf("node %d is at the position of %s", id, got)
		}
	}
}
