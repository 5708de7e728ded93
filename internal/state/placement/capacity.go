package placement

import "slices"

// Capacity counts the replicas on each node against the number that its memory allows.
type Capacity struct {
	// Staying counts the replicas as they will be after their moves.
	Staying Load
	// Outgoing replicas count too, since a move may take any time and can be canceled.
	Outgoing Load
	// Limit returns a node's [Node.MaxReplicas].
	Limit func(node uint8) int
}

// Held returns how many replicas a node has or is getting.
func (c *Capacity) Held(node uint8) int { return c.Staying[node] + c.Outgoing[node] }

// spare returns how many more replicas a node can hold. It is negative if the node is above its limit.
func (c *Capacity) spare(node uint8) int {
	const unlimited = 1 << 30
	limit := c.Limit(node)
	if limit == 0 {
		limit = unlimited
	}
	return limit - c.Held(node)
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

// Spread adds the replicas that a group lacks for its factor to added, on the candidates with the most spare capacity. It estimates whether
// [Plan] will find destinations. A holder that is not in the group's target can keep its replica, unless it is above its limit.
func (c *Capacity) Spread(added *Load, factor int, candidates, holders, target []uint8) {
	keeps := func(id uint8) bool {
		return slices.Contains(target, id) || slices.Contains(holders, id) && c.spare(id) >= 0
	}
	free := without(candidates, keeps)
	n := factor - (len(candidates) - len(free))
	if n <= 0 {
		return
	}
	left := func(id uint8) int { return c.spare(id) - added[id] }
	slices.SortStableFunc(free, func(a, b uint8) int { return left(b) - left(a) })
	added.Add(free[:min(n, len(free))], 1)
}
