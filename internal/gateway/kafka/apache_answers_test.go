package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The expected values in this file are the answers of Apache Kafka 4.4.0.

func TestExistingTopicIsReportedBeforeInvalidSettings(t *testing.T) {
	c := start(t).dial()
	invalid := newTopic("t", 1)
	invalid.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "unknown", Value: new("1")}}
	wantCode(t, "a new topic", c.createTopics(invalid)[0].ErrorCode, kerr.InvalidConfig)
	c.mustCreate("t", 1)
	wantCode(t, "an unknown config", c.createTopics(invalid)[0].ErrorCode, kerr.TopicAlreadyExists)
	wantCode(t, "no partitions", c.createTopics(newTopic("t", 0))[0].ErrorCode, kerr.TopicAlreadyExists)
}

func TestStaticMemberThatHasLeft(t *testing.T) {
	n := start(t)
	c, req := n.coordinator(n.dial(), "g"), consumerJoin("m", "t")
	req.InstanceID = new("i")
	fetch := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "g", MemberID: new("m"), MemberEpoch: c.consumerHeartbeat(req).MemberEpoch},
	}}
	wantCode(t, "OffsetFetch before", call[*kmsg.OffsetFetchResponse](c, fetch).Groups[0].ErrorCode, nil)
	req.MemberEpoch = -2
	wantCode(t, "leave", c.consumerHeartbeat(req).ErrorCode, nil)
	wantCode(t, "OffsetFetch after", call[*kmsg.OffsetFetchResponse](c, fetch).Groups[0].ErrorCode, kerr.StaleMemberEpoch)
	if g := c.describeConsumers("g"); g.State != "Reconciling" || g.Members[0].SubscribedTopicRegex == nil {
		t.Errorf("described as %+v", g)
	}
	req.MemberEpoch = -1
	wantCode(t, "final leave", c.consumerHeartbeat(req).ErrorCode, nil)
	wantCode(t, "OffsetFetch in the empty group", call[*kmsg.OffsetFetchResponse](c, fetch).Groups[0].ErrorCode, kerr.UnknownMemberID)
}

func TestAssignmentsAreDescribedWhileARebalanceIsPrepared(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	join := &kmsg.JoinGroupRequest{
		Group: "g", SessionTimeoutMillis: 60_000, ProtocolType: "other", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	joined := call[*kmsg.JoinGroupResponse](c, join)
	call[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
		Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: []byte("all")}},
	})
	n.dial().send(join)
	n.eventually("the rebalance", func() bool { return c.describeGroup("g").State == "PreparingRebalance" })
	if got := c.describeGroup("g").Members[0].MemberAssignment; string(got) != "all" {
		t.Errorf("the assignment is %q", got)
	}
}

func TestNewProducerHasNoStartTime(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	initialize := func() (p *kmsg.InitProducerIDResponse) {
		n.eventually("a producer id", func() bool {
			p = call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 60_000})
			return p.ErrorCode == 0
		})
		return p
	}
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: initialize().ProducerID, Group: "g"}
	wantCode(t, "add", call[*kmsg.AddOffsetsToTxnResponse](c, add).ErrorCode, nil)
	initialize()
	resp := call[*kmsg.DescribeTransactionsResponse](c, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}})
	if got := resp.TransactionStates[0]; got.State != "Empty" || got.StartTimestamp != -1 {
		t.Errorf("described as %+v", got)
	}
}
