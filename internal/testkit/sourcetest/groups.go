package sourcetest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// group is a group of the classic protocol, or a share group.
type group struct {
	protocol   string
	configs    map[string]string
	members    int
	subscribed []string
	offsets    map[string]map[int32]int64
}

// Commit sets a group's offset, and creates the group if necessary.
func (s *Source) Commit(group, topic string, partition int32, offset int64) {
	s.change(func() {
		offsets := s.ensureGroup(group).offsets
		if offsets[topic] == nil {
			offsets[topic] = map[int32]int64{}
		}
		offsets[topic][partition] = offset
	})
}

// SetMembers sets the number of a group's members and the topics that they subscribe to, and creates the group if necessary.
func (s *Source) SetMembers(group string, members int, topics ...string) {
	s.change(func() {
		g := s.ensureGroup(group)
		g.members, g.subscribed = members, slices.Clone(topics)
	})
}

// DeleteGroup deletes a group and its offsets.
func (s *Source) DeleteGroup(group string) { s.change(func() { delete(s.groups, group) }) }

func (s *Source) ensureGroup(name string) *group {
	if s.groups[name] == nil {
		s.groups[name] = &group{protocol: "consumer", offsets: map[string]map[int32]int64{}}
	}
	return s.groups[name]
}

func (g *group) state() string {
	switch {
	case g == nil:
		return "Dead"
	case g.members == 0:
		return "Empty"
	}
	return "Stable"
}

func coordinatorError(broker int32) int16 {
	if broker != 0 {
		return kerr.NotCoordinator.Code
	}
	return 0
}

func (s *Source) findCoordinator(_ int32, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
	resp.Host, resp.Port = s.address(0)
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, Host: resp.Host, Port: resp.Port})
	}
}

func (s *Source) listGroups(broker int32, req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[name]
		listed := kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: g.protocol, GroupState: g.state(), GroupType: "classic"}
		if g.protocol == ShareProtocol {
			listed.GroupType = ShareProtocol
		}
		if coordinatorError(broker) == 0 && (len(req.StatesFilter) == 0 || slices.Contains(req.StatesFilter, listed.GroupState)) {
			resp.Groups = append(resp.Groups, listed)
		}
	}
}

func (s *Source) describeGroups(broker int32, req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
	for _, name := range req.Groups {
		g, described := s.groups[name], kmsg.NewDescribeGroupsResponseGroup()
		if described.Group, described.State, described.ErrorCode = name, g.state(), coordinatorError(broker); g != nil {
			described.ProtocolType = g.protocol
			for i := range g.members {
				described.Protocol, described.Members = "roundrobin", append(described.Members, s.describeMember(g, i))
			}
		}
		resp.Groups = append(resp.Groups, described)
	}
}

func (s *Source) describeMember(g *group, member int) kmsg.DescribeGroupsResponseGroupMember {
	var assignment kmsg.ConsumerMemberAssignment
	for _, name := range g.subscribed {
		assigned := kmsg.ConsumerMemberAssignmentTopic{Topic: name}
		for id := int32(member); s.topics[name].partition(id) != nil; id += int32(g.members) {
			assigned.Partitions = append(assigned.Partitions, id)
		}
		assignment.Topics = append(assignment.Topics, assigned)
	}
	return kmsg.DescribeGroupsResponseGroupMember{
		MemberID:         fmt.Sprint("member-", member),
		ProtocolMetadata: (&kmsg.ConsumerMemberMetadata{Topics: g.subscribed}).AppendTo(nil),
		MemberAssignment: assignment.AppendTo(nil),
	}
}

func (s *Source) offsetFetch(broker int32, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
	resp.ErrorCode = coordinatorError(broker)
	for _, g := range req.Groups {
		offsets := s.committedOffsets(g.Group, g.Topics)
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: offsets, ErrorCode: resp.ErrorCode})
	}
	// Before version 8 a request has one group, in other fields.
	var asked []kmsg.OffsetFetchRequestGroupTopic
	for _, t := range req.Topics {
		asked = append(asked, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	for _, t := range s.committedOffsets(req.Group, asked) {
		answers := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answers.Partitions = append(answers.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, answers)
	}
}

// committedOffsets returns all of a group's offsets if asked is nil.
func (s *Source) committedOffsets(name string, asked []kmsg.OffsetFetchRequestGroupTopic) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	offsets := cmp.Or(s.groups[name], new(group)).offsets
	if asked == nil {
		for _, topic := range slices.Sorted(maps.Keys(offsets)) {
			asked = append(asked, kmsg.OffsetFetchRequestGroupTopic{Topic: topic, Partitions: slices.Sorted(maps.Keys(offsets[topic]))})
		}
	}
	for _, t := range asked {
		answers := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, id := range t.Partitions {
			a := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: id, Offset: -1, LeaderEpoch: -1, Metadata: new("")}
			if offset, committed := offsets[t.Topic][id]; committed {
				a.Offset, a.LeaderEpoch = offset, 0
			}
			answers.Partitions = append(answers.Partitions, a)
		}
		topics = append(topics, answers)
	}
	return topics
}
