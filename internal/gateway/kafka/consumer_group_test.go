package kafka_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type heartbeatRequest = kmsg.ConsumerGroupHeartbeatRequest

// consumerJoin is the first heartbeat of a member of group g.
func consumerJoin(member string, topics ...string) *heartbeatRequest {
	return &heartbeatRequest{
		Version: 1, Group: "g", MemberID: member, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func (c *rawConn) consumerHeartbeat(req *heartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	return call[*kmsg.ConsumerGroupHeartbeatResponse](c, req)
}

func (c *rawConn) describeConsumers(group string) kmsg.ConsumerGroupDescribeResponseGroup {
	req := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{group}}
	return call[*kmsg.ConsumerGroupDescribeResponse](c, req).Groups[0]
}

// awaitAssignment sends a member's heartbeats, which release all that is revoked, until it has the wanted number of partitions.
func (n node) awaitAssignment(c *rawConn, member string, epoch int32, partitions int) int32 {
	n.t.Helper()
	n.eventually(fmt.Sprint(partitions, " partitions"), func() bool {
		req := consumerJoin(member)
		req.MemberEpoch = epoch
		resp := c.consumerHeartbeat(req)
		wantCode(n.t, "heartbeat", resp.ErrorCode, nil)
		epoch = resp.MemberEpoch
		g, count := c.describeConsumers("g"), 0
		for _, m := range g.Members { // none while the group has partitions that the user may not describe
			for _, t := range m.Assignment.TopicPartitions {
				count += len(t.Partitions)
			}
		}
		return count == partitions && g.State == "Stable"
	})
	return epoch
}

func TestInvalidConsumerHeartbeats(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	pattern := func(text string) func(*heartbeatRequest) {
		return func(r *heartbeatRequest) { r.SubscribedTopicRegex = &text }
	}
	for name, test := range map[string]struct {
		change func(*heartbeatRequest)
		want   error
	}{
		"no subscription":    {func(r *heartbeatRequest) { r.SubscribedTopicNames = nil }, kerr.InvalidRequest},
		"no member id":       {func(r *heartbeatRequest) { r.MemberID = "" }, kerr.InvalidRequest},
		"long member id":     {func(r *heartbeatRequest) { r.MemberID = strings.Repeat("m", 1025) }, kerr.InvalidRequest},
		"no timeout":         {func(r *heartbeatRequest) { r.RebalanceTimeoutMillis = -1 }, kerr.InvalidRequest},
		"no partitions":      {func(r *heartbeatRequest) { r.Topics = nil }, kerr.InvalidRequest},
		"epoch -3":           {func(r *heartbeatRequest) { r.MemberEpoch = -3 }, kerr.InvalidRequest},
		"unknown group":      {func(r *heartbeatRequest) { r.MemberEpoch = 4 }, kerr.UnknownMemberID},
		"unknown assignor":   {func(r *heartbeatRequest) { r.ServerAssignor = new("sticky") }, kerr.UnsupportedAssignor},
		"invalid pattern":    {pattern("a)(b"), kerr.InvalidRegularExpression},
		"long pattern":       {pattern(strings.Repeat("a", 32_767)), kerr.InvalidRegularExpression},
		"repetitive pattern": {pattern(strings.Repeat(".{1000}", 1000)), kerr.InvalidRegularExpression},
	} {
		req := consumerJoin("m", "t")
		test.change(req)
		resp := c.consumerHeartbeat(req)
		if wantCode(t, name, resp.ErrorCode, test.want); resp.ErrorMessage == nil {
			t.Errorf("%s: no message", name)
		}
	}
	wantCode(t, "ConsumerGroupDescribe", c.describeConsumers("g").ErrorCode, kerr.GroupIDNotFound)
}

func TestConsumerGroupFollowsTheCatalog(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	c.mustCreate("s.t", 2)
	c.mustCreate("s.t-other", 1)
	join := consumerJoin("m")
	join.SubscribedTopicRegex = new(`s\.[tu]`)
	epoch := n.awaitAssignment(c, "m", c.consumerHeartbeat(join).MemberEpoch, 2)
	c.mustCreate("s.u", 3)
	epoch = n.awaitAssignment(c, "m", epoch, 5)

	commit := func(version int16, epoch int32) int16 {
		return call[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
			Version: version, Group: "g", MemberID: "m", Generation: epoch,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "s.u", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}}},
		}).Topics[0].Partitions[0].ErrorCode
	}
	fetch := func(epoch int32) int16 {
		asked := []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberID: new("m"), MemberEpoch: epoch}}
		return call[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{Version: 9, Groups: asked}).Groups[0].ErrorCode
	}
	wantCode(t, "commit", commit(9, epoch), nil)
	wantCode(t, "commit from before the assignment", commit(9, epoch-1), kerr.StaleMemberEpoch)
	wantCode(t, "commit in version 8", commit(8, epoch), kerr.UnsupportedVersion)
	wantCode(t, "commit from outside", c.commit("g", "s.u", 0, 0, ""), kerr.UnknownMemberID)
	wantCode(t, "OffsetFetch", fetch(epoch), nil)
	wantCode(t, "stale OffsetFetch", fetch(epoch-1), kerr.StaleMemberEpoch)
	wantCode(t, "OffsetDelete", c.deleteOffset("g", "s.u").Topics[0].Partitions[0].ErrorCode, kerr.GroupSubscribedToTopic)
	wantCode(t, "DeleteGroups", c.deleteGroup("g"), kerr.NonEmptyGroup)
	described := call[*kmsg.DescribeGroupsResponse](c, &kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"g"}}).Groups[0]
	if wantCode(t, "DescribeGroups", described.ErrorCode, kerr.GroupIDNotFound); c.describeGroup("g").State != "Dead" {
		t.Errorf("described as %+v", c.describeGroup("g"))
	}
	listed := call[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Consumer"}}).Groups
	if len(listed) != 1 || listed[0].GroupType != "consumer" || listed[0].GroupState != "Stable" {
		t.Errorf("listed as %+v", listed)
	}

	n.Restart()
	c = n.coordinator(n.dial(), "g")
	if after := n.awaitAssignment(c, "m", epoch, 5); after != epoch || c.committed(7, "g", "s.u").Offset != 7 {
		t.Errorf("after a restart the epoch is %d, not %d, or the offset is lost", after, epoch)
	}
}

// The first member's protocol changes to consumer and back, while the second stays classic.
func TestGroupChangesItsProtocolAndBack(t *testing.T) {
	for _, balancer := range []kgo.GroupBalancer{kgo.CooperativeStickyBalancer(), kgo.RangeBalancer()} {
		t.Run(balancer.ProtocolName(), func(t *testing.T) {
			n := start(t)
			c := n.coordinator(n.dial(), "g")
			c.mustCreate("t", 2)
			var owners [2]atomic.Int32
			member := func(owned *atomic.Int32, opts ...kgo.Opt) *kgo.Client {
				count := func(sign int32) func(context.Context, *kgo.Client, map[string][]int32) {
					return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
						for _, p := range partitions["t"] {
							if owned.Add(sign); owners[p].Add(sign) > 1 {
								t.Errorf("partition %d has two owners", p)
							}
						}
					}
				}
				return n.franz(append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.Balancers(balancer), kgo.ClientID("worker"),
					kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond),
					kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)))...)
			}
			var ownedByClassic, ownedByConsumer atomic.Int32
			member(&ownedByClassic)
			n.eventually("both partitions", func() bool { return ownedByClassic.Load() == 2 })
			wantCode(t, "ConsumerGroupDescribe", c.describeConsumers("g").ErrorCode, kerr.GroupIDNotFound)

			consumer := member(&ownedByConsumer, kgo.ServerSideBalancer())
			n.eventually("one partition each", func() bool { return ownedByClassic.Load() == 1 && ownedByConsumer.Load() == 1 })
			if g := c.describeConsumers("g"); len(g.Members) != 2 || g.Members[0].MemberType+g.Members[1].MemberType != 1 ||
				g.Members[0].ClientID != "worker" || g.Members[1].ClientID != "worker" {
				t.Errorf("described as %+v", g)
			}

			consumer.Close()
			n.eventually("a classic group", func() bool {
				g := c.describeGroup("g")
				return ownedByClassic.Load() == 2 && g.State == "Stable" && g.Protocol == balancer.ProtocolName()
			})
		})
	}
}
