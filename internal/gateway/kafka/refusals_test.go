package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

func TestDenialPrecedesOtherErrors(t *testing.T) {
	n, root := startWithCoordinator(t)
	c := n.tenant("alice", wire.GlobalPermissions{})
	root.setACLs(rule(acl.Allow, "alice", acl.Read, acl.Group, "g"))

	join := consumerJoin("m", "x")
	join.RebalanceTimeoutMillis = -1
	c.wantDenial("an invalid heartbeat", join, acl.Topic)

	topic := newTopic("t", -1)
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{7}}}
	wantCode(t, "an unknown broker", c.createTopics(topic)[0].ErrorCode, kerr.TopicAuthorizationFailed)

	for _, kind := range []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics} {
		for _, req := range []kmsg.Request{
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind}}},
			&kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind}}},
		} {
			c.wantDenial(kind.String(), req, acl.Cluster)
			wantCode(t, kind.String(), root.errors(req)[0], kerr.InvalidRequest)
		}
	}
}

func TestErrorMessagesHaveNoIggyCodes(t *testing.T) {
	c := start(t).dial()
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}
	if got := *call[*kmsg.CreatePartitionsResponse](c, grow).Topics[0].ErrorMessage; got != "the topic does not exist" {
		t.Errorf("an unknown topic: %q", got)
	}
	c.mustCreate("t", 1)
	if got := *c.createTopics(newTopic("t", 1))[0].ErrorMessage; got != "Topic 't' already exists." {
		t.Errorf("an existing topic: %q", got)
	}
}

func TestEmptyAssignmentAddsNoPartitions(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{
		{Topic: "t", Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{}},
	}}
	wantCode(t, "an empty list", call[*kmsg.CreatePartitionsResponse](c, grow).Topics[0].ErrorCode, kerr.InvalidReplicaAssignment)
	grow.Topics[0].Assignment = nil
	c.mustSucceed(grow)
}

func TestDescribingOneUserTwiceIsRefused(t *testing.T) {
	req := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "a"}, {Name: "a"}}}
	results := call[*kmsg.DescribeUserSCRAMCredentialsResponse](start(t).dial(), req).Results
	if len(results) != 1 || results[0].ErrorCode != kerr.DuplicateResource.Code {
		t.Errorf("results: %+v", results)
	}
}

func TestApiVersionsCannotInterruptALogin(t *testing.T) {
	c := start(t).dial()
	c.mustSucceed(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	wantCode(t, "ApiVersions", call[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{}).ErrorCode, kerr.IllegalSaslState)
	c.wantClosed()
}
