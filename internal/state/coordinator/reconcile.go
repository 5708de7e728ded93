package coordinator

// reconcile takes a member one step towards its target:
//
//  1. While it has not released the partitions that were revoked, nothing changes.
//  2. Partitions outside its target are revoked. If the request reports none of them as owned, they are released at once: the reply
//     replaces the assignment that the member has not taken yet, so its list does not change and it sends no further one.
//  3. Otherwise it gets the group's epoch, and the partitions of its target that nobody holds.
//
// Every release raises the member's epoch, which fences its delayed commits for those partitions.
func (c *consumerGroup) reconcile(m *activeConsumer, report ownership) {
	if len(m.Revoking) > 0 && !report.hasReleased(m.Revoking) || m.Epoch == c.g.generation && m.hasReachedTarget() {
		return
	}
	next := *m.ConsumerMember
	released := len(m.Revoking) > 0
	next.Assigned, next.Revoking = m.splitByTarget()
	if len(next.Revoking) > 0 && report.hasReleased(next.Revoking) {
		next.Revoking, released = nil, true
	}
	if released || next.Epoch == 0 {
		next.Epoch++
	}
	if len(next.Revoking) == 0 {
		next.Epoch = max(next.Epoch, c.g.generation)
		next.Assigned = c.withFreePartitions(m, next.Epoch)
	}
	unchanged := samePartitions(next.Assigned, m.Assigned)
	if unchanged && next.Epoch == m.Epoch {
		return
	}
	if next.Epoch != m.Epoch {
		next.PreviousEpoch = report.epoch
	}
	c.g.generation, m.informed, m.deadline = max(c.g.generation, next.Epoch), m.informed && unchanged, 0
	if c.put(m, &next); len(next.Revoking) > 0 {
		c.startDeadline(m)
	}
}

// splitByTarget divides the assigned partitions into those that the member keeps and the others.
func (m *activeConsumer) splitByTarget() (kept, surplus []AssignedPartition) {
	for _, p := range m.Assigned {
		if !m.hasTarget || includes(m.target, p) {
			kept = append(kept, p)
		} else {
			surplus = append(surplus, p)
		}
	}
	return kept, surplus
}

// withFreePartitions returns the partitions of a member's target that it has already, or that no other member holds. A target can
// outlast its topic's id. Such a partition is not free, because [consumerGroup.ownershipOf] releases it without its holder's confirmation.
func (c *consumerGroup) withFreePartitions(m *activeConsumer, epoch int32) (assigned []AssignedPartition) {
	if !m.hasTarget {
		return m.Assigned
	}
	released := map[partitionKey]bool{} // the table has them until the member is replaced
	for p := range m.held() {
		if !includes(m.Assigned, p) || !includes(m.target, p) {
			released[p.key()] = true
		}
	}
	isCurrent := currentTopics(c.g.l.machine.cfg.Catalog(), func(string) bool { return true })
	for _, p := range m.target {
		if own, found := findByName(m.Assigned, p); found && own.is(p) {
			assigned = append(assigned, own)
		} else if (!c.table.isHeld(p) || released[p.key()]) && isCurrent(p.Topic) {
			assigned = append(assigned, AssignedPartition{p.Topic, p.Index, epoch})
		}
	}
	return assigned
}

func (m *activeConsumer) hasReachedTarget() bool {
	return m.hasTarget && len(m.Revoking) == 0 && samePartitions(m.Assigned, m.target)
}

// canProgress reports whether reconciliation would change a member's partitions, or waits for it to release some.
func (c *consumerGroup) canProgress(m *activeConsumer) bool {
	if m.hasReachedTarget() {
		return false
	}
	return len(m.Revoking) > 0 || !samePartitions(m.Assigned, c.withFreePartitions(m, 0))
}
