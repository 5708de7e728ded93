package kafka

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestAdministrationOfACluster(t *testing.T) {
	r := startRig(t)
	kafka := r.client(kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
	admin, iggy := kadm.NewClient(kafka), must(client.New(r.cluster.Options()))
	defer iggy.Close()
	must(0, iggy.Connect(r.ctx))
	for _, stamp := range []int64{9000, 1000, 5000} {
		must(0, kafka.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Timestamp: time.UnixMilli(stamp)}).FirstErr())
	}
	r.eventually("the deletion", func() bool {
		deleted, err := admin.DeleteRecords(r.ctx, kadm.OffsetsList{{Topic: topic, At: 1}}.Offsets())
		return err == nil && deleted[topic][0].LowWatermark == 1
	})

	// Another leader has the same log start, and builds its own time index. Then the preferred one is elected again.
	partition := func() kadm.PartitionDetail { return must(admin.ListTopics(r.ctx, topic))[topic].Partitions[0] }
	preferred := partition().Replicas[0]
	other := r.cluster.Nodes()[(preferred+1)%3].Name()
	must(iggy.TransferLeader(r.ctx, wire.TransferLeader{
		Kind: wire.TransferPartition, Stream: wire.Name("kafka"), Topic: wire.Name(topic), Target: other,
	}))
	r.eventually("the search on the other leader", func() bool {
		listed, err := admin.ListOffsetsAfterMilli(r.ctx, 2000, topic)
		return err == nil && listed[topic][0].Offset == 2 && partition().Leader != preferred
	})
	r.eventually("the preferred leader", func() bool {
		_, err := admin.ElectLeaders(r.ctx, kadm.ElectPreferredReplica, nil)
		return err == nil && partition().Leader == preferred
	})

	// The coordinators of these groups are on all nodes, and the client talks to one.
	for i := range uint64(6) {
		group := strconv.FormatUint(i, 10)
		must(0, iggy.SetKafkaOffsets(r.ctx, "kafka", topic, group, []wire.KafkaOffset{{Next: i}}))
		at := must(admin.FetchOffsets(r.ctx, group))[topic][0].At
		if state := must(iggy.KafkaGroup(r.ctx, "kafka", topic, group)).State; at != int64(i) || state != "Empty" {
			t.Errorf("group %d is %s at %d", i, state, at)
		}
		_ = iggy.DeleteKafkaGroup(r.ctx, "kafka", topic, group) // a retry after an election finds no group
		if _, err := iggy.KafkaGroup(r.ctx, "kafka", topic, group); !errors.Is(err, wire.ErrConsumerGroupNameNotFound) {
			t.Errorf("group %d after its deletion: %v", i, err)
		}
	}
}
