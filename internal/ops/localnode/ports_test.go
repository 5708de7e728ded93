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

func TestPortsOfAnEarlierStartAreReservedAgain(t *testing.T) {
	n := &Node{cfg: Config{Name: "n"}, dir: t.TempDir()}
	start := func(g *guards) ownPorts {
		t.Cleanup(g.release)
		p, err := n.reservePorts(g)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	var first, second, third guards
	start(&first)
	first.release()
	// Nothing listens on the ports, so only their guard keeps them from the third start.
	if held, other := start(&second), start(&third); held == other {
		t.Errorf("two starts both got %v", held)
	}
}
