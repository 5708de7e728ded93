package model

// Resynchronizing is called before a node starts. Call reported when the product says that the node is in sync: the copies that it had
// lost then count as intact, unless a fault has hit their partition meanwhile.
func (h *History) Resynchronizing(node string) (reported func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	faults := map[Partition]int{}
	for p, copies := range h.damage {
		if copies[node] == Lost {
			faults[p] = h.faults[p]
		}
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		for p, before := range faults {
			if h.faults[p] == before && !h.mayFail[p] {
				delete(h.damage[p], node)
			}
		}
		if h.damagedNodes[node] == Lost && h.damage[Metadata][node] == 0 && h.damage[Coordinators][node] == 0 {
			delete(h.damagedNodes, node)
		}
	}
}
