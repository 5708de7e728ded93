package simulation

import (
	"maps"
	"slices"
	"testing"
)

func TestHalfOfThePlansStayWithinGuarantees(t *testing.T) {
	within := 0
	for seed := range uint64(500) {
		p := Generate(seed)
		if !p.WithinGuarantees {
			continue
		}
		within++
		if p.Cluster.Nodes > 1 && !slices.ContainsFunc(p.Steps, func(s Step) bool { return findRow(s.Row).damages }) {
			t.Errorf("seed %d damages nothing", seed)
		}
	}
	if within < 210 || within > 290 {
		t.Errorf("%d of 500 plans stay within the guarantees", within)
	}
}

func TestSurvivingOffsets(t *testing.T) {
	kept, committed, stale := storedMessage{offset: 1, term: 1}, storedMessage{offset: 2, term: 2}, storedMessage{offset: 2, term: 1}
	before, after := map[storedMessage]bool{kept: true, committed: true, stale: true}, map[storedMessage]bool{kept: true, stale: true}
	if got := slices.Sorted(maps.Keys(survivingOffsets(before, after))); !slices.Equal(got, []uint64{0, 1}) {
		t.Errorf("got %v, want the offloaded offset 0 and the kept offset 1", got)
	}
	if got := survivingOffsets(before, nil); len(got) > 0 {
		t.Errorf("got %v, although no replica lists the objects", got)
	}
}
