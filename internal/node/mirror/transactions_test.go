package mirror

import (
	"testing"
	"time"
)

func TestOnlyShortTransactionsLetWritesPass(t *testing.T) {
	var txns transactions
	for _, step := range []struct {
		name    string
		second  int64
		ends    logEnds
		delayed bool
	}{
		{"none", 0, logEnds{5, 5}, false},
		{"the first", 1, logEnds{5, 6}, true},
		{"a stale answer", 1, logEnds{5, 5}, true},
		{"after a short one", 2, logEnds{7, 8}, false},
		{"it lasts", 8, logEnds{7, 9}, true},
		{"after a long one", 60, logEnds{8, 12}, true},
		{"another task's ends", 60, logEnds{11, 13}, true},
		{"all have ended", 61, logEnds{14, 14}, false},
		{"much later", 1000, logEnds{14, 15}, false},
		{"a stray long one ends", 1030, logEnds{16, 18}, true},
		{"a short one", 1033, logEnds{18, 20}, true},
		{"short ones have returned", 1036, logEnds{20, 22}, false},
	} {
		now := time.Unix(step.second, 0)
		if txns.observe(step.ends, now); txns.delayWrites(now) != step.delayed {
			t.Errorf("%s: delayed is not %t", step.name, step.delayed)
		}
	}
}

func TestGoalsNeverUnderstateTheLag(t *testing.T) {
	for _, lag := range []int64{0, 3, 500} {
		var pending goals
		synced := time.Unix(0, 0)
		for now := range int64(5000) { // one offset per second
			pending.add(uint64(now), time.Unix(now, 0))
			copied := max(0, now-lag)
			if synced = pending.reach(uint64(copied), synced); synced.Unix() > copied || synced.Unix() < copied-lag || len(pending) > maxGoals {
				t.Fatalf("lag %d: in sync at %d with offset %d, and %d goals", lag, synced.Unix(), copied, len(pending))
			}
		}
	}
}
