package sim

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // runs are short and make much garbage
	m.Run()
}

func slow() bool { return os.Getenv("WHIPPET_SLOW") != "" }

func TestSeeds(t *testing.T) {
	seeds := ClusterSeeds
	if slow() {
		seeds = slices.Concat(seeds, SlowClusterSeeds)
	}
	Seeds(t, seeds, nil)
}

// TestRepeats: the same seed gives the same run, to the last message.
func TestRepeats(t *testing.T) {
	if testing.Short() {
		t.Skip("takes two runs")
	}
	s := chooseSeeds(t, []uint64{8})[0] // a short run
	a, b := run(t, s, false, nil), run(t, s, false, nil)
	for i := range min(len(a.Trace), len(b.Trace)) {
		if a.Trace[i] != b.Trace[i] {
			t.Fatalf("seed %d: line %d differs:\n%s\n%s", s, i+1, a.Trace[i], b.Trace[i])
		}
	}
	if a.Sum != b.Sum || len(a.Trace) != len(b.Trace) {
		t.Errorf("two runs differ:\n%v\n%v", a, b)
	}
	if slow() && run(t, s+1, false, nil).Sum == a.Sum {
		t.Error("another seed gives the same run")
	}
}
