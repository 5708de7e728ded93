package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestFailoverLogNamesCoordinators(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	f := NewFailoverLog(slog.New(slog.NewTextHandler(&out, nil)), new(Events), 1)
	nodes := []ObservedNode{{1, "a", true, true, false}, {2, "b", true, true, false}, {3, "c", true, true, false}}
	for _, leader := range append([]uint64{1, 3}, make([]uint64, electionLimit)...) {
		coordinators := []PartitionLeader{{Group: 9, Partition: 7, Leader: leader}}
		f.Observe(Observation{Nodes: nodes, Leader: 1, Term: 1, Partitions: slices.Values(coordinators)})
	}
	for _, want := range []string{`"leader elected" coordinator=7 leader=c`, `"partition quorum lost" partitions=1 first="coordinator 7"`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &out)
		}
	}
}
