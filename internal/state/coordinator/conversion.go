package coordinator

import "slices"

// convertToConsumers turns a classic group into a consumer group, which a member is about to join. The generation becomes every epoch.
func (g *activeGroup) convertToConsumers(joiner *ConsumerMember, catalogSynced bool) error {
	table := newConsumerTable()
	if len(g.members) > 0 {
		if !catalogSynced {
			return ErrUnavailable // a topic that this node does not know yet would lose its owners
		}
		members, err := g.convertMembers()
		if err != nil {
			return err
		}
		for _, m := range members {
			table.put(m)
		}
		growth := table.size + partitionOverhead*len(table.held) + joiner.size() - g.size
		if len(members) >= MaxMembers && g.instance(joiner.Instance) == nil || !g.fits(growth) {
			return ErrGroupFull
		}
	}
	g.adoptConsumers(table).unlogged = g.phase != Empty
	for _, m := range g.members {
		if !m.isWaiting() { // or members that come and go would renew a dead one's session for ever
			g.consumers.byID[m.ID].expires = m.expires
		}
		m.abort(ErrRebalancing)
	}
	g.phase, g.members, g.protocolType, g.protocol, g.leader = Empty, nil, consumerProtocol, "", ""
	clear(g.byID)
	clear(g.invited)
	g.consumers.repairLog()
	return nil
}

// convertMembers gives each member the partitions of its assignment. A cooperative member may also still consume those that it owned at
// its last join, so it holds them too unless they have been assigned to another.
func (g *activeGroup) convertMembers() ([]*ConsumerMember, error) {
	claims := partitionClaims{catalog: g.l.machine.cfg.Catalog(), epoch: max(g.generation, initialEpoch), taken: map[partitionKey]bool{}}
	members, owned := make([]*ConsumerMember, len(g.members)), make([][]TopicPartitions, len(g.members))
	for i, m := range g.members {
		s, ok := decodeSubscription(m.Protocols[0].Metadata)
		assigned, plain := decodePlainAssignment(m.Assignment)
		if g.protocolType != consumerProtocol || !ok || !plain {
			return nil, ErrNotConvertible
		}
		members[i] = &ConsumerMember{Member: m.Member, Topics: s.topics, Epoch: claims.epoch, Assigned: claims.take(nil, assigned)}
		members[i].Assignment, owned[i] = nil, s.owned
	}
	for i, m := range members {
		if g.phase == Stable {
			m.Revoking = claims.take(nil, owned[i])
		} else {
			m.Assigned = claims.take(m.Assigned, owned[i])
		}
	}
	return members, nil
}

// partitionClaims gives each existing partition to the first classic member that claims it.
type partitionClaims struct {
	catalog Catalog
	epoch   int32
	taken   map[partitionKey]bool
}

func (c *partitionClaims) take(assignment []AssignedPartition, claimed []TopicPartitions) []AssignedPartition {
	for _, t := range claimed {
		topic, size := c.catalog.Topic(t.Topic)
		for _, index := range t.Partitions {
			if p := (AssignedPartition{topic, int32(index), c.epoch}); index < uint32(size) && !c.taken[p.key()] {
				c.taken[p.key()], assignment = true, append(assignment, p)
			}
		}
	}
	slices.SortFunc(assignment, AssignedPartition.compare)
	return assignment
}

// hasOnlyClassicMembers reports whether c, which may be nil, must become a classic group.
func (c *consumerGroup) hasOnlyClassicMembers() bool {
	return c != nil && len(c.byID) > 0 && c.table.classic == len(c.byID)
}

// convertToClassic logs the group as a generation without a leader, and starts a rebalance in which the members' own assignor runs.
func (c *consumerGroup) convertToClassic() {
	g := c.g
	c.abortWaiters(ErrRebalancing)
	g.consumers = nil
	for _, m := range c.table.sorted() {
		added := g.add(m.Member)
		added.Assignment, added.epoch = encodeAssignment(m.Protocols[0].Metadata, m.Assigned), m.Epoch
		added.expires = c.byID[m.ID].expires
	}
	g.phase, g.protocol = Stable, g.selectProtocol()
	g.logGeneration()
	g.rebalance()
}

// dropEmptyConsumers lets a consumer group without members take the type of a classic one that joins.
func (g *activeGroup) dropEmptyConsumers() {
	if c := g.consumers; c != nil && len(c.byID) == 0 {
		c.repairLog()
		g.consumers = nil
	}
}
