package kafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRequestsWithTooManyEntriesAreRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	const limit = 1 << 15
	n := start(t)
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 1, Topics: make([]kmsg.MetadataRequestTopic, 2*limit+1)},
		&kmsg.DescribeTopicPartitionsRequest{Topics: make([]kmsg.DescribeTopicPartitionsRequestTopic, 2*limit+1)},
		&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, limit+1)},
		&kmsg.DescribeGroupsRequest{Groups: make([]string, limit+1)},
		&kmsg.DeleteGroupsRequest{Groups: make([]string, limit+1)},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: make([]string, limit+1)},
		&kmsg.OffsetFetchRequest{Version: 4, Topics: []kmsg.OffsetFetchRequestTopic{{Partitions: make([]int32, 8*limit+1)}}},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: make([]kmsg.OffsetFetchRequestGroup, limit+1)},
		&kmsg.DescribeConfigsRequest{Version: 4, Resources: make([]kmsg.DescribeConfigsRequestResource, 2*limit+1)},
		&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ConfigNames: make([]string, 8*limit)}}},
	} {
		c := n.dial()
		c.send(req)
		c.wantClosed()
	}
}

// kafka-topics.sh --describe and other tools name every topic in one request. A few thousand long names are as large as 50,000 usual ones.
func TestRequestsThatNameEveryTopicAreAnswered(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	c, name := start(t).dial(), strings.Repeat("x", 249)
	const n = 8000
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 4, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{Topic: &name}}, n)},
		&kmsg.DescribeTopicPartitionsRequest{Topics: slices.Repeat([]kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}, n)},
		&kmsg.DescribeConfigsRequest{Version: 4, Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{{ResourceName: name}}, n)},
		&kmsg.DescribeLogDirsRequest{Version: 4, Topics: slices.Repeat([]kmsg.DescribeLogDirsRequestTopic{{Topic: name}}, n)},
		&kmsg.ListOffsetsRequest{Version: 7, Topics: slices.Repeat([]kmsg.ListOffsetsRequestTopic{{Topic: name}}, n)},
		&kmsg.OffsetFetchRequest{Version: 4, Topics: slices.Repeat([]kmsg.OffsetFetchRequestTopic{{Topic: name}}, n)},
		&kmsg.FetchRequest{Version: 4, Topics: slices.Repeat([]kmsg.FetchRequestTopic{{Topic: name}}, n)},
		&kmsg.OffsetForLeaderEpochRequest{Version: 4, Topics: slices.Repeat([]kmsg.OffsetForLeaderEpochRequestTopic{{Topic: name}}, n)},
		&kmsg.ElectLeadersRequest{Version: 2, Topics: slices.Repeat([]kmsg.ElectLeadersRequestTopic{{Topic: name}}, n)},
		&kmsg.DescribeProducersRequest{Version: 0, Topics: slices.Repeat([]kmsg.DescribeProducersRequestTopic{{Topic: name}}, n)},
		&kmsg.DescribeGroupsRequest{Groups: slices.Repeat([]string{name}, n)},
		&kmsg.ListPartitionReassignmentsRequest{Topics: slices.Repeat([]kmsg.ListPartitionReassignmentsRequestTopic{{Topic: name}}, n)},
	} {
		call[kmsg.Response](c, req)
	}
}

// Each entry may cost a read from disk, so a repeated partition must not multiply the work.
func TestRepeatedPartitionIsLookedUpOnce(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	list := listOffsetsRequest("t", 0)
	list.Topics = append(list.Topics, list.Topics[0])
	listed := call[*kmsg.ListOffsetsResponse](c, list).Topics
	wantCode(t, "ListOffsets, first entry", listed[0].Partitions[0].ErrorCode, nil)
	wantCode(t, "ListOffsets, repeat", listed[1].Partitions[0].ErrorCode, kerr.InvalidRequest)
	ends := call[*kmsg.OffsetForLeaderEpochResponse](c, &kmsg.OffsetForLeaderEpochRequest{
		Version: 4, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t", Partitions: make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, 2)},
		},
	}).Topics[0].Partitions
	wantCode(t, "OffsetForLeaderEpoch, first entry", ends[0].ErrorCode, nil)
	wantCode(t, "OffsetForLeaderEpoch, repeat", ends[1].ErrorCode, kerr.InvalidRequest)
}
