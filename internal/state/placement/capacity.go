package placement

import "slices"

// Capacity counts the replicas on each node against the number that its memory allows.
type Capacity struct {
	Held Load
	// Limit returns a node's [Node.MaxReplicas].
	Limit func(node uint8) int
}

// spare returns how many more replicas a node can hold. It is negative if the node is above its limit.
func (c *Capacity) spare(node uint8) int {
	const unlimited = 1 << 30
	limit := c.Limit(node)
	if limit == 0 {
		limit = unlimited
	}
	return limit - c.Held[node]
}

// Full reports whether a node can hold no more replicas.
func (c *Capacity) Full(node uint8) bool { return c.spare(node) <= 0 }

// Overflow returns a node that cannot hold its added replicas. A node that is above its limit matters only if it gets more.
func (c *Capacity) Overflow(added *Load) (node uint8, found bool) {
	for id, n := range added {
		if n > 0 && n > c.spare(uint8(id)) {
			return uint8(id), true
		}
	}
	return 0, false
}

// Spread adds n more replicas of a group to added, on those candidates that lack one and have the most spare capacity. It estimates
// whether [Plan] will find destinations.
func (c *Capacity) Spread(added *Load, n int, candidates, voters []uint8) {
	if n <= 0 {
		return
	}
	free := without(candidates, func(id uint8) bool { return slices.Contains(voters, id) })
	left := func(id uint8) int { return c.spare(id) - added[id] }
	slices.SortStableFunc(free, func(a, b uint8) int { return left(b) - left(a) })
	added.Add(free[:min(n, len(free))], 1)
}
