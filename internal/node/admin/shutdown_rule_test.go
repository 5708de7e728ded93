package admin

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPossibleRelayWaitsForTheAddressOfARestartedNode(t *testing.T) {
	groups := slices.Values([][]otherVoter{{{node: 1, inSync: true}, {node: 2, inSync: true}}})
	for _, tt := range []struct {
		uptime          time.Duration
		mayRelay, waits bool
	}{{time.Second, true, true}, {time.Second, false, false}, {time.Hour, true, false}} {
		nodes := survey{
			{shutdownState: shutdownState{Uptime: time.Hour}, id: 1, name: "n0", answered: true},
			{shutdownState: shutdownState{Uptime: tt.uptime}, id: 2, name: "n1", answered: true},
		}
		got := nodes.obstacle(groups, time.Minute, tt.mayRelay)
		if strings.HasPrefix(got, "n1 has just started") != tt.waits {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
