package simulation

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestOnlyAShrinkTakesTheVoteOfARemovedReplica(t *testing.T) {
	replicas := []string{"n1", "n2", "n3"}
	for name, c := range map[string]struct {
		placed wire.PartitionPlacement
		counts bool
	}{
		"no move":           {wire.PartitionPlacement{Replicas: replicas}, true},
		"its source":        {wire.PartitionPlacement{Replicas: replicas, Adding: []string{"n3"}, Removing: []string{"n1"}}, true},
		"another's removal": {wire.PartitionPlacement{Replicas: replicas, Removing: []string{"n2"}}, true},
		"its removal":       {wire.PartitionPlacement{Replicas: replicas, Removing: []string{"n1"}}, false},
	} {
		if got := countsAsVoter(c.placed, true, "n1"); got != c.counts {
			t.Errorf("%s: %t", name, got)
		}
		if !countsAsVoter(c.placed, false, "n1") {
			t.Errorf("%s: it does not count before any demotion", name)
		}
	}
}
