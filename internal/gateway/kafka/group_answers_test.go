package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEmptyGroupIDNamesNoGroup(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "")
	c.mustCreate("t", 1)
	wantCode(t, "OffsetCommit", c.commit("", "t", 0, 1, ""), kerr.InvalidGroupID)
	wantCode(t, "DeleteGroups", c.deleteGroup(""), kerr.GroupIDNotFound)
	if p := c.committed(1, "", "t"); p.ErrorCode != 0 || p.Offset != -1 {
		t.Errorf("fetched %+v", p)
	}
	if g := c.describeGroup(""); g.ErrorCode != 0 || g.State != "Dead" {
		t.Errorf("described as %+v", g)
	}
}

func TestUnknownGroupIsNamed(t *testing.T) {
	n := start(t)
	c, ids := n.coordinator(n.dial(), "billing"), []string{"billing"}
	for _, message := range []*string{
		call[*kmsg.DescribeGroupsResponse](c, &kmsg.DescribeGroupsRequest{Version: 6, Groups: ids}).Groups[0].ErrorMessage,
		call[*kmsg.ShareGroupDescribeResponse](c, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: ids}).Groups[0].ErrorMessage,
		c.describeConsumers("billing").ErrorMessage,
	} {
		if !strings.Contains(*message, "billing") {
			t.Errorf("the message is %q", *message)
		}
	}
}

func TestOffsetFetchOfUnknownMemberListsNoPartitions(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	epoch := c.consumerHeartbeat(consumerJoin("m", "t")).MemberEpoch
	for _, member := range []string{"other", ""} {
		g := call[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", MemberID: &member, MemberEpoch: epoch, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}},
		}}).Groups[0]
		if g.ErrorCode != kerr.UnknownMemberID.Code || len(g.Topics) > 0 {
			t.Errorf("member %q fetched %+v", member, g)
		}
	}
}

func TestUnreadableSubscriptionProtectsAllOffsets(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	c.mustCreate("t", 1)
	for _, kind := range []string{"consumer", "connect"} {
		call[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
			Group: kind, SessionTimeoutMillis: 60_000, ProtocolType: kind, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
		})
	}
	wantCode(t, "a group of workers", c.deleteOffset("connect", "t").ErrorCode, kerr.NonEmptyGroup)
	resp := c.deleteOffset("consumer", "t")
	if resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != kerr.GroupSubscribedToTopic.Code {
		t.Errorf("a group of consumers answered %+v", resp)
	}
}

func TestNewShareGroupReportsTheDefaultLockDuration(t *testing.T) {
	req := &kmsg.ShareFetchRequest{Version: 1, GroupID: new("g"), MemberID: new("m")}
	if resp := call[*kmsg.ShareFetchResponse](start(t).dial(), req); resp.ErrorCode != 0 || resp.AcquisitionLockTimeoutMillis != 30_000 {
		t.Errorf("fetched %+v", resp)
	}
}
