package sim

import (
	"testing"
	"testing/cryptotest"
)

// TestMoves runs random membership changes under faults.
func TestMoves(t *testing.T) {
	seeds := 2
	if testing.Short() {
		seeds = 1
	} else if slow() {
		seeds = 6
	}
	Each(t, 1, seeds, func(t *testing.T, seed uint64, _ bool) *Result {
		cryptotest.SetGlobalRandom(t, seed)
		return RunMoves(seed)
	})
}
