package coordinator

import "slices"

// TopicPartitions are the partitions of one topic in an assignment.
type TopicPartitions struct {
	Topic      string
	Partitions []uint32
}

// DecodeAssignment decodes an assignment of Kafka's consumer protocol: a version (int16) and an array of topics, each a name and an array
// of partitions. The group's leader wrote it, so it may be malformed; then it is empty. Topics without partitions are omitted.
func DecodeAssignment(assignment []byte) (assigned []TopicPartitions) {
	r := protocolReader{rest: assignment}
	r.uint16()
	if assigned = r.partitions(); r.failed {
		return nil
	}
	return assigned
}

// AssignedPartitions returns the partitions of one topic in an assignment.
func AssignedPartitions(assignment []byte, topic string) (partitions []uint32) {
	for _, t := range DecodeAssignment(assignment) {
		if t.Topic == topic {
			partitions = append(partitions, t.Partitions...)
		}
	}
	return partitions
}

// AssignedGroup is a consumer group whose members have been assigned partitions.
type AssignedGroup struct {
	ID      string
	Owner   User
	Members []Member
}

// Assigned returns the consumer groups with a logged assignment, in no particular order. It may be called on any replica.
func (m *Machine) Assigned() (groups []AssignedGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, g := range m.state.groups {
		if members := g.assignedMembers(); len(members) > 0 {
			groups = append(groups, AssignedGroup{id, g.owner, slices.Clone(members)})
		}
	}
	return groups
}

// AssignedInTopic is Assigned for the groups that have partitions of the topic with a Kafka name.
func (m *Machine) AssignedInTopic(name string) (groups []AssignedGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range m.state.groupsAssignedIn(name) {
		g := m.state.groups[id]
		groups = append(groups, AssignedGroup{id, g.owner, slices.Clone(g.assignedMembers())})
	}
	return groups
}

// assignedMembers returns the members of a consumer group whose assignment is logged.
func (g *storedGroup) assignedMembers() (members []Member) {
	if g.consumers != nil && !g.isShare() {
		for _, m := range g.consumers.sorted() {
			members = append(members, m.inClassicForm(nil))
		}
		return members
	}
	if !g.generation.Assigned || g.generation.ProtocolType != consumerProtocol {
		return nil
	}
	return g.generation.Members
}

// groupsAssignedIn returns the ids of the groups that have partitions of a topic.
func (s *state) groupsAssignedIn(topic string) []string {
	if s.byAssignedTopic == nil {
		s.byAssignedTopic = map[string][]string{}
		for id, g := range s.groups {
			for _, m := range g.assignedMembers() {
				for _, a := range DecodeAssignment(m.Assignment) {
					if ids := s.byAssignedTopic[a.Topic]; len(ids) == 0 || ids[len(ids)-1] != id {
						s.byAssignedTopic[a.Topic] = append(ids, id)
					}
				}
			}
		}
	}
	return s.byAssignedTopic[topic]
}

// GroupCount returns the number of logged groups. It may be called on any replica.
func (m *Machine) GroupCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.state.groups)
}

// HasMember reports whether this node leads, and the group has the member.
func (m *Machine) HasMember(group, member string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader == nil {
		return false
	}
	g := m.leader.active[group]
	return g != nil && (g.byID[member] != nil || g.consumers != nil && g.consumers.byID[member] != nil)
}
