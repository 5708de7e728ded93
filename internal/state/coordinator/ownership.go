package coordinator

import "slices"

// ownership is what a request says about the partitions that its member consumes.
type ownership struct {
	epoch int32                        // the latest that the member has received; 0 in a join
	owns  func(AssignedPartition) bool // nil = unknown
}

func (o ownership) hasReleased(partitions []AssignedPartition) bool {
	return o.owns != nil && !slices.ContainsFunc(partitions, o.owns)
}

// ownershipOf interprets a heartbeat. Without a list of owned partitions, the member may be about to take those that it has not confirmed,
// unless their topic id is gone or it may not read them. librdkafka cannot resolve such an id, so neither the assignment nor the revocation
// changes its list, and it never sends one.
func (c *consumerGroup) ownershipOf(m *activeConsumer, h *ConsumerHeartbeat) ownership {
	report := ownership{epoch: h.Generation}
	if h.Owned != nil {
		report.owns = func(p AssignedPartition) bool { return h.Owned[p.id()] }
	} else if len(m.unconfirmed) > 0 {
		canFetch := c.fetchableBy(m)
		report.owns = func(p AssignedPartition) bool { return !m.unconfirmed[p.id()] || canFetch(p.Topic) }
	}
	return report
}

// fetchableBy returns a function that reports whether a topic still has its id, and the member may read it.
func (c *consumerGroup) fetchableBy(m *activeConsumer) func(*Topic) bool {
	cat := c.g.l.machine.cfg.Catalog()
	return currentTopics(cat, cat.Reader(m.login()))
}

// currentTopics returns a function that reports whether a topic still has its id, and a name that accept allows.
func currentTopics(cat Catalog, accept func(name string) bool) func(*Topic) bool {
	results := map[*Topic]bool{}
	return func(t *Topic) bool {
		if _, known := results[t]; !known {
			current, _ := cat.Topic(t.Name)
			results[t] = current != nil && current.ID == t.ID && accept(t.Name)
		}
		return results[t]
	}
}

// trackUnconfirmed updates m.unconfirmed after a heartbeat has been reconciled. owned is nil if the heartbeat had no list.
func (m *activeConsumer) trackUnconfirmed(before *ConsumerMember, owned map[PartitionID]bool) {
	if owned == nil && m.ConsumerMember == before {
		return
	}
	isUnconfirmed := func(p AssignedPartition) bool {
		if owned != nil {
			return !owned[p.id()]
		}
		return m.unconfirmed[p.id()] || !includes(before.Assigned, p)
	}
	var next map[PartitionID]bool
	for p := range m.held() {
		if !isUnconfirmed(p) {
			continue
		}
		if next == nil {
			next = map[PartitionID]bool{}
		}
		next[p.id()] = true
	}
	m.unconfirmed = next
}
