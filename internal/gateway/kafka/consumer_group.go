package kafka

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/assignor"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// consumerGroupHeartbeat runs on the reader only to copy the client id.
func (c *conn) consumerGroupHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) finisher {
	clientID := c.memberClientID()
	if req.Version == 0 && req.MemberEpoch == coordinator.JoinEpoch && req.MemberID == "" {
		req.MemberID = rand.Text()
	}
	return c.withAccess(func(access *broker.Access) kmsg.Response {
		result, err := c.sendHeartbeat(access, req, clientID)
		if result.Epoch > 0 {
			c.client.SetMember(req.Group, req.MemberID)
			c.releaseWithheld(access, req.Group, coordinator.Interest{Topics: result.Withheld})
		}
		return heartbeatResponse(req, result, err)
	})
}

func heartbeatResponse(req *kmsg.ConsumerGroupHeartbeatRequest, result coordinator.ConsumerReply, err error) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	if resp.ErrorCode, resp.ErrorMessage = describeError(err); err != nil {
		return resp
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = &req.MemberID, result.Epoch, int32(result.Interval.Milliseconds())
	if result.HasAssignment {
		resp.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
		for t, partitions := range coordinator.ByTopic(result.Assignment) {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: partitionIndexes(partitions)})
		}
	}
	return resp
}

func partitionIndexes(partitions []coordinator.AssignedPartition) []int32 {
	indexes := make([]int32, len(partitions))
	for i, p := range partitions {
		indexes[i] = p.Index
	}
	return indexes
}

func (c *conn) sendHeartbeat(
	access *broker.Access, req *kmsg.ConsumerGroupHeartbeatRequest, clientID string,
) (none coordinator.ConsumerReply, _ error) {
	if err := authorizeGroup(access, acl.Read, req.Group); err != nil {
		return none, err
	}
	h := c.newHeartbeat(req, clientID)
	h.CatalogSynced = h.Generation == coordinator.JoinEpoch && access.SyncCatalog()
	if h.Generation >= 0 { // a member that has lost a permission can still leave
		if err := checkSubscription(access, h.Topics); err != nil {
			return none, err
		}
	}
	if err := checkHeartbeat(req); err != nil {
		return none, err
	}
	if h.Generation >= 0 && (h.Topics != nil || h.Pattern != nil) {
		reads := func() coordinator.Interest {
			return coordinator.Interest{Topics: h.Topics, Pattern: stringOf(h.Pattern), Divisible: true}
		}
		var err error
		if h.HandedOver, err = c.checkHandover(access, req.Group, reads); err != nil {
			return none, err
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, coordinatorWait)
	defer cancel()
	return broker.CallCoordinator(ctx, access, req.Group,
		func(l *coordinator.Leader, who coordinator.Caller, reply func(coordinator.ConsumerReply, error)) {
			l.ConsumerHeartbeat(who, h, reply)
		})
}

// checkHeartbeat refuses a request that is invalid whatever the state of its group.
func checkHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	isEmpty := func(s *string) bool { return s != nil && *s == "" }
	joins := req.MemberEpoch == coordinator.JoinEpoch
	switch {
	case req.Group == "", req.MemberID == "", isEmpty(req.InstanceID), isEmpty(req.RackID):
		return errorf(codeInvalidRequest, "the group id, the member id, the instance id and the rack cannot be empty")
	case req.MemberEpoch < coordinator.StaticLeaveEpoch:
		return errorf(codeInvalidRequest, "member epoch %d is invalid", req.MemberEpoch)
	case joins && req.RebalanceTimeoutMillis < 0:
		return errorf(codeInvalidRequest, "a member must join with a rebalance timeout")
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		return errorf(codeInvalidRequest, "a member must join with an empty list of owned partitions")
	case joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return errorf(codeInvalidRequest, "a member must join with topic names or a regular expression")
	}
	if _, known := assignor.Named(stringOf(req.ServerAssignor)); !known && req.ServerAssignor != nil {
		return errorf(codeUnsupportedAssignor, "assignor %.100q is not supported; set group.remote.assignor to %s or %s",
			*req.ServerAssignor, assignor.UniformName, assignor.RangeName)
	}
	if req.SubscribedTopicRegex != nil && req.MemberEpoch >= 0 {
		return coordinator.CheckPattern(*req.SubscribedTopicRegex)
	}
	return nil
}

func (c *conn) newHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest, clientID string) coordinator.ConsumerHeartbeat {
	h := coordinator.ConsumerHeartbeat{
		Membership: membership(req.Group, req.MemberID, req.InstanceID, req.MemberEpoch), ClientID: clientID, Host: c.memberHost(),
		Rack: stringOf(req.RackID), Assignor: stringOf(req.ServerAssignor), Pattern: req.SubscribedTopicRegex,
		Topics: subscriptionOf(req.SubscribedTopicNames),
	}
	if req.RebalanceTimeoutMillis >= 0 {
		h.RebalanceTimeout = time.Duration(max(req.RebalanceTimeoutMillis, 1)) * time.Millisecond
	}
	if req.Topics != nil {
		h.Owned = map[coordinator.PartitionID]bool{}
	}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			h.Owned[coordinator.PartitionID{Topic: t.TopicID, Index: index}] = true
		}
	}
	return h
}

// subscriptionOf returns the topic names of a heartbeat as a member keeps them. A null list stays nil.
func subscriptionOf(names []string) []string {
	if names == nil {
		return nil
	}
	// No topic can have an invalid name. The copy drops the capacity of the request's list, which the member would keep.
	names = slices.DeleteFunc(names, func(name string) bool { return !metadata.ValidKafkaName(name) })
	slices.Sort(names)
	return append([]string{}, slices.Compact(names)...)
}

// checkSubscription refuses a topic that the user may not read, for which the member would otherwise wait without an error.
// Of the ACLs, Describe is enough, as in Kafka.
func checkSubscription(access *broker.Access, topics []string) error {
	for _, name := range topics {
		switch _, err := access.Topic(name, metadata.ActionReadOffsets); {
		case errors.Is(err, wire.ErrUnauthorized):
			return errorf(codeTopicAuthorizationFailed, "the user may not read topic %s", name)
		case isUnavailable(err):
			return coordinator.ErrUnavailable
		}
	}
	return nil
}
