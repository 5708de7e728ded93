package sim

import (
	"testing"
	"testing/cryptotest"
)

// durabilitySeeds find the planted bugs that test/simulation/mutation lists for TestDurability.
var durabilitySeeds = []uint64{2, 3}

// TestDurability switches groups between caching and flushing, and upgrades their nodes, under power failures.
func TestDurability(t *testing.T) {
	each(t, durabilitySeeds, func(t *testing.T, seed uint64, _ bool) *Result {
		cryptotest.SetGlobalRandom(t, seed)
		return RunDurability(seed)
	})
}
