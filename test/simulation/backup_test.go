package simulation

import (
	"slices"
	"strings"
	"testing"
)

// Two emptied founders found a second cluster. A backup through them is empty, and violates nothing.
func TestSimulatedBackupOfASecondCluster(t *testing.T) {
	if seedsChosen() || *planFlag != "" || testing.Short() {
		t.Skip("-seed, -seeds, -plan or -short is set")
	}
	plan := Plan{Cluster: Cluster{Nodes: 3, Founders: 3}, Topics: []Topic{{Partitions: 1}}, Steps: []Step{
		{Row: "lost disks", At: 1000, Target: "primary", Lasts: 1000, PeersDown: 9000, Seed: 179072927},
		{Row: "back up", At: 4000, Target: "primary", Seed: 1674183919},
	}}
	for range 5 { // runs are not deterministic
		trace := check(t, "second-cluster", plan).Trace
		if t.Failed() || slices.ContainsFunc(trace, func(line string) bool { return strings.Contains(line, "is of a second cluster") }) {
			return
		}
	}
	t.Error("no run took a backup of the second cluster")
}
