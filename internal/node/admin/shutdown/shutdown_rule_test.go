package shutdown

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyRelayWaits(t *testing.T) {
	node := func(id uint64, intent shutdownIntent, relayed ...uint64) surveyedNode {
		return surveyedNode{shutdownState: shutdownState{Intent: intent, Relayed: relayed}, id: id, name: "n", answered: true}
	}
	for name, tt := range map[string]struct {
		nodes survey
		waits bool
	}{
		"direct links":        {survey{node(1, running), node(2, running)}, false},
		"one direction":       {survey{node(1, running), node(2, running, 1)}, true},
		"an end waits":        {survey{node(1, waiting, 2), node(2, running, 1)}, true},
		"an end stops":        {survey{node(1, stopping, 2), node(2, running, 1)}, false},
		"another relay":       {survey{node(1, running, 2), node(2, running, 1), node(3, running)}, false},
		"another relay waits": {survey{node(1, running, 2), node(2, running, 1), node(3, waiting)}, false},
		"another relay stops": {survey{node(1, running, 2), node(2, running, 1), node(3, stopping)}, true},
		"two zones":           {survey{node(1, running, 3, 4), node(2, running, 3, 4), node(3, running, 1, 2), node(4, running, 1, 2)}, true},
	} {
		got := tt.nodes.obstacle(slices.Values([][]otherVoter{}), 0)
		if strings.Contains(got, "only through this node") != tt.waits {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
