package metadata

import "github.com/whippetmq/whippet/internal/base/clock"

// entryTime returns the time of the next entry, given that of its proposer. Small differences between the nodes' clocks never turn it back.
func (m *Machine) entryTime(proposed uint64) uint64 {
	if proposed != 0 && m.current.Supports(v11TimeSteps) && m.time > clock.Horizon(proposed) {
		return proposed
	}
	return max(m.time, proposed)
}
