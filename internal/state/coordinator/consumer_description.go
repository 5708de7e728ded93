package coordinator

import (
	"cmp"
	"slices"
)

// ConsumerDescription is what only a consumer group or a share group has.
type ConsumerDescription struct {
	Members []DescribedConsumer // in the order of [Description.Members]
}

// DescribedConsumer is a member with the assignment that it is to reach.
type DescribedConsumer struct {
	*ConsumerMember

	Target []AssignedPartition
}

// Owned returns the partitions that no other member can get: the assigned ones, and the revoked ones that it has not released.
func (m DescribedConsumer) Owned() []AssignedPartition {
	return slices.SortedFunc(m.held(), AssignedPartition.compare)
}

// Type returns Kafka's name for the group's type.
func (d *Description) Type() string {
	if d.Consumer != nil {
		return d.ProtocolType
	}
	return "classic"
}

// MemberType returns Kafka's name for the protocol of the i-th member.
func (d *Description) MemberType(i int) string {
	if d.Consumer != nil && !d.Consumer.Members[i].IsClassic() {
		return "consumer"
	}
	return "classic"
}

// HasAssignment reports whether the Protocol and the members' assignments are current. A classic group has none while it rebalances.
func (d *Description) HasAssignment() bool {
	return d.Phase == Stable || d.Consumer != nil && d.Phase != Empty
}

func describeEmptyConsumers(id string, epoch int32) Description {
	generation := Generation{Number: epoch, ProtocolType: consumerProtocol, Protocol: DefaultAssignor}
	return Description{ID: id, Generation: generation, Consumer: new(ConsumerDescription)}
}

func (c *consumerGroup) describe() Description {
	d := describeEmptyConsumers(c.g.id, c.g.generation)
	if len(c.byID) == 0 {
		return d
	}
	d.Phase, d.Protocol, d.Assigned = Stable, cmp.Or(c.assignor, DefaultAssignor), true
	for _, member := range c.table.sorted() {
		m := c.byID[member.ID]
		d.Members = append(d.Members, member.inClassicForm(m.target))
		d.Consumer.Members = append(d.Consumer.Members, DescribedConsumer{member, m.target})
		if !m.hasReachedTarget() || m.Away || m.Epoch != c.g.generation && !m.IsClassic() {
			d.Phase = Reconciling
		}
	}
	if c.assigned != c.version {
		d.Phase = Assigning
	}
	return d
}

// inClassicForm returns the member with an encoded subscription and assignment, for code that treats all groups alike. The subscription
// includes the topics of a target, which stand for the member's pattern.
func (m *ConsumerMember) inClassicForm(target []AssignedPartition) Member {
	classic := m.Member
	classic.Assignment = encodeAssignment(nil, m.Assigned, m.Revoking)
	if !m.IsClassic() {
		topics := slices.Clone(m.Topics)
		for _, assignment := range [...][]AssignedPartition{m.Assigned, target} {
			for t := range ByTopic(assignment) {
				topics = append(topics, t.Name)
			}
		}
		slices.Sort(topics)
		classic.Protocols = []Protocol{{cmp.Or(m.Assignor, DefaultAssignor), encodeSubscription(slices.Compact(topics))}}
	}
	return classic
}
