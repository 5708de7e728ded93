package partitioncmd

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestMoveProgressNamesTheWayOut(t *testing.T) {
	c := &partitionMoveCmd{From: "a", To: "b"}
	c.Stream.Identifier, c.Topic.Identifier = wire.ID(0), wire.ID(0)
	p := &wire.Placement{Moves: []wire.Move{{Kind: "partition", To: []string{"b"}, Step: "catch up", Stalled: true}}}
	for reachable, want := range map[bool]string{true: "cluster moves cancel", false: "b is unreachable"} {
		p.Nodes = []wire.NodePlacement{{Name: "a", Reachable: true}, {Name: "b", Reachable: reachable}}
		if got := c.describe(p); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
