package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Tools try both APIs that describe groups, and fall back on this code.
var (
	errClassicGroup  = errorf(codeGroupIDNotFound, "the group uses the classic protocol: describe it with DescribeGroups")
	errConsumerGroup = errorf(codeGroupIDNotFound, "the group uses the consumer protocol: describe it with ConsumerGroupDescribe")
)

// The types of members.
const (
	classicMemberType  = 0
	consumerMemberType = 1
)

func (c *conn) consumerGroupDescribe(access *broker.Access, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	for _, id := range distinct(req.Groups) {
		group := kmsg.NewConsumerGroupDescribeResponseGroup()
		d, err := c.findConsumerGroup(access, id)
		if group.Group = id; err == nil {
			describeConsumerGroup(&group, d)
		}
		if err == nil && req.IncludeAuthorizedOperations {
			group.AuthorizedOperations, err = c.groupOperations(access, id)
		}
		group.ErrorCode, group.ErrorMessage = describeError(nameUnknownGroup(id, err))
		resp.Groups = append(resp.Groups, group)
	}
	return resp
}

func (c *conn) findConsumerGroup(access *broker.Access, id string) (d coordinator.Description, err error) {
	if d, err = askGroup(c, access, id, (*coordinator.Leader).Describe); err != nil {
		return d, err
	}
	if d.Consumer == nil {
		return d, errClassicGroup
	}
	return d, checkAssignedTopics(access, d.Consumer)
}

// checkAssignedTopics keeps the names of topics from a user who may not describe them.
func checkAssignedTopics(access *broker.Access, d *coordinator.ConsumerDescription) error {
	names := map[string]bool{}
	for _, m := range d.Members {
		for _, assignment := range [...][]coordinator.AssignedPartition{m.Assigned, m.Revoking, m.Target} {
			for t := range coordinator.ByTopic(assignment) {
				names[t.Name] = true
			}
		}
	}
	for name := range names {
		switch _, err := access.Topic(name, metadata.ActionRoute); {
		case errors.Is(err, wire.ErrUnauthorized):
			return errorf(codeTopicAuthorizationFailed, "the group has partitions of a topic that the user may not describe")
		case isUnavailable(err):
			return coordinator.ErrUnavailable
		}
	}
	return nil
}

func describeConsumerGroup(group *kmsg.ConsumerGroupDescribeResponseGroup, d coordinator.Description) {
	group.State, group.Epoch, group.AssignmentEpoch, group.AssignorName = d.Phase.String(), d.Number, d.Number, d.Protocol
	for _, m := range d.Consumer.Members {
		member := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: nullIfEmpty(m.Instance), RackID: nullIfEmpty(m.Rack), MemberEpoch: m.Epoch,
			ClientID: m.ClientID, ClientHost: m.Host, SubscribedTopics: withoutLongNames(m.Topics), SubscribedTopicRegex: new(m.Pattern),
			Assignment: describeAssignment(m.Owned()), TargetAssignment: describeAssignment(m.Target), MemberType: consumerMemberType,
		}
		if m.IsClassic() {
			member.MemberType = classicMemberType
		}
		if m.Away {
			member.MemberEpoch = coordinator.StaticLeaveEpoch
		}
		group.Members = append(group.Members, member)
	}
}

// withoutLongNames omits the names that a response cannot encode. A classic member can subscribe to one, because its subscription is a
// byte string with its own format.
func withoutLongNames(topics []string) []string {
	isLong := func(name string) bool { return len(name) > maxString }
	if !slices.ContainsFunc(topics, isLong) {
		return topics
	}
	return slices.DeleteFunc(slices.Clone(topics), isLong)
}

func describeAssignment(assignment []coordinator.AssignedPartition) (a kmsg.Assignment) {
	for t, partitions := range coordinator.ByTopic(assignment) {
		a.TopicPartitions = append(a.TopicPartitions,
			kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: partitionIndexes(partitions)})
	}
	return a
}

// describedConsumerSize estimates the memory of a member in a response.
func describedConsumerSize(m *kmsg.ConsumerGroupDescribeResponseGroupMember) int {
	size := listedEntrySize + len(m.MemberID) + len(stringOf(m.InstanceID)) + len(m.ClientID) + len(stringOf(m.SubscribedTopicRegex))
	for _, name := range m.SubscribedTopics {
		size += len(name) + 1
	}
	for _, a := range [...]kmsg.Assignment{m.Assignment, m.TargetAssignment} {
		for _, t := range a.TopicPartitions {
			size += listedEntrySize + len(t.Topic) + 8*len(t.Partitions)
		}
	}
	return size
}
