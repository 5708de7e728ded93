package server

import "testing"

func TestOnlySmallHeapsCollectLessOften(t *testing.T) {
	for live, want := range map[uint64]int{0: 1200, 4 << 20: 1200, 16 << 20: 300, 48 << 20: 100, 8 << 30: 100} {
		if got := gcPercent(live, 48<<20); got != want {
			t.Errorf("a live heap of %d bytes gets GOGC=%d, want %d", live, got, want)
		}
	}
}
