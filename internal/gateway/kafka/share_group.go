package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// checkShareGroup begins every request on a share group.
func checkShareGroup(access *broker.Access, op acl.Operation, id string) error {
	if err := authorizeGroup(access, op, id); err != nil {
		return err
	}
	return metadata.ValidateQueueName(id)
}

// asGroupDenial translates the denial of an operation on a queue, which would otherwise be reported as that of a topic.
func asGroupDenial(err error) error {
	if errors.Is(err, wire.ErrUnauthorized) {
		return errorf(codeGroupAuthorizationFailed, "%v", err)
	}
	return err
}

// shareGroupHeartbeat runs on the reader only to copy the client id.
func (c *conn) shareGroupHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) finisher {
	clientID := c.memberClientID()
	return c.withAccess(func(access *broker.Access) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
		result, err := c.sendShareHeartbeat(access, req, clientID)
		if resp.ErrorCode, resp.ErrorMessage = describeError(err); err != nil {
			return resp
		}
		if result.Epoch > 0 {
			c.client.SetMember(req.GroupID, req.MemberID)
			c.releaseWithheld(access, req.GroupID, coordinator.Interest{Topics: result.Withheld, Share: true})
		}
		resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = &req.MemberID, result.Epoch, int32(result.Interval.Milliseconds())
		if result.HasAssignment {
			resp.Assignment = new(kmsg.ShareGroupHeartbeatResponseAssignment)
			for t, partitions := range coordinator.ByTopic(result.Assignment) {
				resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
					kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: partitionIndexes(partitions)})
			}
		}
		return resp
	})
}

func (c *conn) sendShareHeartbeat(
	access *broker.Access, req *kmsg.ShareGroupHeartbeatRequest, clientID string,
) (none coordinator.ConsumerReply, _ error) {
	switch err := checkShareGroup(access, acl.Read, req.GroupID); {
	case err != nil:
		return none, err
	case req.MemberID == "", req.RackID != nil && *req.RackID == "":
		return none, errorf(codeInvalidRequest, "the member id and the rack cannot be empty")
	case req.MemberEpoch < coordinator.LeaveEpoch:
		return none, errorf(codeInvalidRequest, "member epoch %d is invalid", req.MemberEpoch)
	case req.MemberEpoch == coordinator.JoinEpoch && len(req.SubscribedTopicNames) == 0:
		return none, errorf(codeInvalidRequest, "a member must join with topic names")
	}
	h := coordinator.ShareHeartbeat{
		Group: req.GroupID, MemberID: req.MemberID, Epoch: req.MemberEpoch, ClientID: clientID, Host: c.memberHost(),
		Rack: stringOf(req.RackID), Topics: subscriptionOf(req.SubscribedTopicNames),
	}
	if h.Epoch >= 0 { // a member that has lost a permission can still leave
		if err := checkSubscription(access, h.Topics); err != nil {
			return none, err
		}
	}
	if h.Epoch >= 0 && h.Topics != nil {
		reads := func() coordinator.Interest {
			return coordinator.Interest{Topics: h.Topics, Share: true, Divisible: true}
		}
		var err error
		if h.HandedOver, err = c.checkHandover(access, h.Group, reads); err != nil {
			return none, err
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, coordinatorWait)
	defer cancel()
	return broker.CallCoordinator(ctx, access, h.Group,
		func(l *coordinator.Leader, who coordinator.Caller, reply func(coordinator.ConsumerReply, error)) {
			l.ShareHeartbeat(who, h, reply)
		})
}

// findShareGroup authorizes an operation at the group's coordinator, with the current catalog.
func (c *conn) findShareGroup(access *broker.Access, op acl.Operation, id string) (none coordinator.Description, _ error) {
	if err := checkShareGroup(access, op, id); err != nil {
		return none, err
	}
	if !access.SyncCatalog() {
		return none, coordinator.ErrUnavailable
	}
	return askGroup(c, access, id, func(l *coordinator.Leader, who coordinator.Caller, id string) (coordinator.Description, error) {
		return l.DescribeShare(who.For(op), id)
	})
}

func (c *conn) shareGroupDescribe(access *broker.Access, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ShareGroupDescribeResponse)
	for _, id := range distinct(req.GroupIDs) {
		group := kmsg.NewShareGroupDescribeResponseGroup()
		d, err := c.findShareGroup(access, acl.Describe, id)
		if group.GroupID = id; err == nil {
			err = checkAssignedTopics(access, d.Consumer)
		}
		if err == nil {
			describeShareGroup(&group, d)
		}
		if err == nil && req.IncludeAuthorizedOperations {
			group.AuthorizedOperations, err = c.groupOperations(access, id)
		}
		group.ErrorCode, group.ErrorMessage = describeError(nameUnknownGroup(id, err))
		resp.Groups = append(resp.Groups, group)
	}
	return resp
}

func describeShareGroup(group *kmsg.ShareGroupDescribeResponseGroup, d coordinator.Description) {
	group.GroupState, group.GroupEpoch, group.AssignmentEpoch, group.Assignor = d.Phase.String(), d.Number, d.Number, d.Protocol
	for _, m := range d.Consumer.Members {
		member := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: m.ID, RackID: nullIfEmpty(m.Rack), MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.Host,
			SubscribedTopicNames: m.Topics,
		}
		for _, t := range describeAssignment(m.Assigned).TopicPartitions {
			member.Assignment.TopicPartitions = append(member.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
		}
		group.Members = append(group.Members, member)
	}
}

// describedShareGroupsSize estimates the memory of the members in a response.
func describedShareGroupsSize(resp *kmsg.ShareGroupDescribeResponse) (size int) {
	for _, g := range resp.Groups {
		for _, m := range g.Members {
			size += listedEntrySize + len(m.MemberID) + len(stringOf(m.RackID)) + len(m.ClientID)
			for _, name := range m.SubscribedTopicNames {
				size += len(name) + 1
			}
			for _, t := range m.Assignment.TopicPartitions {
				size += listedEntrySize + len(t.Topic) + 8*len(t.Partitions)
			}
		}
	}
	return size
}
