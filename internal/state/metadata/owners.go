package metadata

import "slices"

// OwnerGeneration identifies a member's ownership of a partition: it is the log index at which the member got the partition, or 0 if
// the member is nil or not the owner. It stays the same while the member keeps the partition, and is never used again for it.
func (g *Group) OwnerGeneration(m *Member, partition uint32) uint64 {
	if owns, _ := m.Owns(partition); !owns {
		return 0
	}
	if int(partition) < len(g.assigned) && g.assigned[partition] != 0 {
		return g.assigned[partition]
	}
	return m.Joined // it got the partition before the cluster recorded this
}

// recordOwners stamps the partitions that have changed their owner in g, the unpublished successor of old.
func (c *change) recordOwners(g, old *Group, partitions int) {
	if !c.catalog.Supports(v9OwnerGenerations) || len(g.Members) == 0 {
		g.assigned = nil
		return
	}
	g.assigned = make([]uint64, partitions)
	copy(g.assigned, old.assigned)
	for id, m := range g.Members {
		var before *Member // a member id is never freed and reused by the same entry
		if id < len(old.Members) {
			before = old.Members[id]
		}
		if m == nil || m == before {
			continue
		}
		var owned []uint32
		if before != nil {
			owned = before.Partitions
		}
		for _, p := range m.Partitions {
			if _, kept := slices.BinarySearch(owned, p); !kept {
				g.assigned[p] = c.index
			}
		}
	}
}
