package localnode

import "testing"

// Nothing listens on the reserved ports here, as when all nodes of a cluster are down.
func TestReservedPortsDoNotOverlap(t *testing.T) {
	var g guards
	defer g.release()
	taken := map[int]bool{}
	for _, n := range []int{kinds, 3 * kinds, MaxNodes * kinds, 4 * kinds, kinds} {
		base, err := g.reserve(n)
		if err != nil {
			t.Fatal(err)
		}
		for port := base; port < base+n; port++ {
			if taken[port] || port < firstCell || port >= freeTo {
				t.Fatalf("%d ports from %d: %d is taken or out of range", n, base, port)
			}
			taken[port] = true
		}
	}
}
