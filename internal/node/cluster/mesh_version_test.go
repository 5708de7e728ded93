package cluster

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

func TestDeadNodeDoesNotHoldBackTheVersion(t *testing.T) {
	t.Parallel()
	for dead, want := range map[bool]uint16{false: 0, true: metadata.Newest} {
		m, other := New(Config{}), rosterEntry(&metadata.Node{ID: 1, State: metadata.NodeDraining, Dead: dead})
		if err := m.SetNodes([]Node{{}, other}); err != nil || m.Version() != want {
			t.Errorf("dead: %t; version %d, want %d (%v)", dead, m.Version(), want, err)
		}
	}
}
