package coordinator

// fenceCommit checks the offsets of a member. With its current epoch it may commit any partition, and with an older one those that it has
// held since then, so that a commit does not fail because a heartbeat has overtaken it.
//
// It omits the offsets of partitions that the member got before they were purged, discarded or recreated. Clients commit by topic name
// when those partitions are revoked, and the next owner would skip messages. A transaction is refused instead, and must abort: the member
// may have read the new records by name, and the next owner would repeat their output.
func (c *consumerGroup) fenceCommit(from Membership, offsets []Offset, inTransaction bool) (valid []Offset, _ error) {
	m, err := c.find(from.MemberID, from.Instance)
	if err != nil {
		return nil, err
	}
	stale := ErrStaleEpoch
	if m.IsClassic() || inTransaction {
		stale = ErrIllegalGeneration
	} else if !from.KnowsEpochs {
		return nil, ErrCommitVersion
	}
	if m.Away || from.Generation > m.Epoch || from.Generation <= 0 {
		return nil, stale
	}
	cat := c.g.l.machine.cfg.Catalog()
	for _, o := range offsets {
		topic, recent := cat.TopicOf(o.Key)
		if topic == nil {
			continue // void
		}
		p, held := findByName(m.Assigned, AssignedPartition{Topic: topic, Index: int32(o.ID)})
		if !held {
			p, held = findByName(m.Revoking, p)
		}
		if from.Generation < m.Epoch && (!held || from.Generation < p.since) {
			return nil, stale
		}
		if p.Topic.Incarnation == topic.Incarnation && (p.Topic.ID == topic.ID || !recent) {
			valid = append(valid, o)
		}
	}
	if inTransaction && len(valid) < len(offsets) {
		return nil, stale
	}
	if m.IsClassic() {
		c.touch(m)
	}
	return valid, nil
}

// CheckOffsetFetch checks the member that an OffsetFetch request names. Classic groups accept any. The caller authorizes the request.
func (l *Leader) CheckOffsetFetch(from Membership) error {
	c := l.activeConsumers(from.Group)
	if c == nil {
		if stored := l.state.groups[from.Group]; stored != nil && stored.consumers != nil && l.active[from.Group] == nil {
			return ErrUnknownMember // its last member has left
		}
		return nil
	}
	m, err := c.find(from.MemberID, "")
	if err == nil && !m.IsClassic() && (m.Away || from.Generation != m.Epoch) {
		return ErrStaleEpoch
	}
	return err
}
