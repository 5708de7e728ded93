package sim

import (
	"testing"
	"testing/cryptotest"
)

// TestOverload wakes more groups than the nodes have CPU time for.
func TestOverload(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds on one goroutine")
	}
	Each(t, 1, 1, func(t *testing.T, seed uint64, _ bool) *Result {
		cryptotest.SetGlobalRandom(t, seed)
		return RunOverload(seed)
	})
}
