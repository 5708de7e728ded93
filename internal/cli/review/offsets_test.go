package review

import "testing"

func TestRecordCountLeavesOutLostOffsets(t *testing.T) {
	const gap = 100_000_000
	// Offsets 10 to 14, the gap, five more records, and two that a transaction blocks.
	e := logExtent{Start: 10, End: gap + 22, Records: 10, counted: gap + 20}
	for _, c := range []struct{ from, to, want uint64 }{
		{0, 10, 0}, {0, 12, 2}, {12, 11, 0}, {10, gap + 20, 10}, {10, 2 * gap, 12}, {gap + 19, gap + 22, 3},
	} {
		got := e.Count(c.from, c.to)
		if got != c.want {
			t.Errorf("from %d to %d: got %d, want %d", c.from, c.to, got, c.want)
		}
	}
}
