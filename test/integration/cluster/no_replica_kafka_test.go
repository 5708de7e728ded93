package cluster

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestKafkaThroughNodeWithoutReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, func(c *server.Config) { fleet.WithKafka(c); c.Cluster.ReplicationFactor = "1" })
		entry := f.S[f.Entry]
		_, topic := entry.Machine.Catalog().Topic(f.Stream, f.Topic)
		name := topic.Kafka.Name
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		cl := f.KafkaClient(f.Entry, kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.SoftwareNameAndVersion("librdkafka", "2")) // which is offered Fetch 16
		defer cl.Close()
		ask := func(to kmsg.Requestor, req kmsg.Request) kmsg.Response {
			t.Helper()
			resp, err := to.Request(ctx, req)
			if err != nil {
				t.Fatalf("%T: %v", req, err)
			}
			return resp
		}
		seed := cl.SeedBrokers()[0]
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name}, &kgo.Record{Topic: name}, &kgo.Record{Topic: name}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		described := ask(seed, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).(*kmsg.MetadataResponse).Topics[0]
		if p := described.Partitions[0]; p.Leader != int32(f.Far[0]) || p.LeaderEpoch < 0 || len(p.Replicas) != 1 {
			t.Errorf("metadata: %+v", p)
		}

		fetch := kmsg.NewPtrFetchRequest()
		fetch.Topics = []kmsg.FetchRequestTopic{
			{Topic: name, TopicID: described.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}},
		}
		answer := ask(seed, fetch).(*kmsg.FetchResponse)
		if len(answer.Brokers) != 1 || answer.Brokers[0].NodeID != int32(f.Far[0]) {
			t.Errorf("fetch: endpoints %+v, want the leader's", answer.Brokers)
		}
		fetched := answer.Topics[0].Partitions[0]
		if fetched.ErrorCode != kerr.NotLeaderForPartition.Code || fetched.CurrentLeader.LeaderID != int32(f.Far[0]) {
			t.Errorf("fetch: error %d, leader %+v", fetched.ErrorCode, fetched.CurrentLeader)
		}
		list := kmsg.NewPtrListOffsetsRequest()
		list.Topics = []kmsg.ListOffsetsRequestTopic{
			{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{kmsg.NewListOffsetsRequestTopicPartition()}},
		}
		if code := ask(seed, list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode; code != kerr.NotLeaderForPartition.Code {
			t.Errorf("list offsets: error %d", code)
		}

		const group = "readers"
		if _, err := entry.Broker.FindCoordinator(ctx, group); err != nil {
			t.Fatal(err)
		}
		f.PlaceGroups(f.Far[1], metadata.CoordinatorRef(entry.Machine.Catalog().Coordinators()[metadata.CoordinatorOf(group)]))
		f.Must(&wire.RestoreMessages{Offsets: []wire.RestoredOffset{{Kind: wire.ConsumerKafkaGroup, Name: group, Offset: 1}}}, nil)
		var lags wire.Lags
		if f.Must(&wire.GetLags{Stream: f.Stream, Topic: f.Topic, Kafka: true}, &lags); len(lags.Lags) != 1 || lags.Lags[0].Messages() != 2 {
			t.Errorf("lags: %+v", lags.Lags)
		}
		if _, sums := f.S[f.Far[0]].Admin.Lags.GroupLags(); len(sums) != 1 || sums[0].Messages != 2 {
			t.Errorf("metrics of the partition's node: %+v", sums)
		}
		if groups := ask(cl, kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse); len(groups.Groups) != 1 || groups.ErrorCode != 0 {
			t.Errorf("groups: %+v", groups)
		}
		describe := &kmsg.DescribeGroupsRequest{Groups: []string{group}}
		if code := ask(seed, describe).(*kmsg.DescribeGroupsResponse).Groups[0].ErrorCode; code != kerr.NotCoordinator.Code {
			t.Errorf("describe on another node: error %d", code)
		}
		if g := ask(cl, describe).(*kmsg.DescribeGroupsResponse).Groups[0]; g.ErrorCode != 0 || g.State != "Empty" {
			t.Errorf("describe: %+v", g)
		}
	})
}
