package sim

import (
	"testing"
	"testing/cryptotest"
)

// TestElastic runs joins, removals, moves and changes of the replication factor under clients and faults.
func TestElastic(t *testing.T) {
	seeds := 4
	if testing.Short() {
		seeds = 1
	}
	Each(t, 1, seeds, func(t *testing.T, seed uint64, detail bool) *Result {
		cryptotest.SetGlobalRandom(t, seed)
		return RunElastic(seed, detail)
	})
}
