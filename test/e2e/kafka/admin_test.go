package kafka

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestAdministrationOfACluster(t *testing.T) {
	r := startStableRig(t)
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
	r.eventually("the transfer", func() bool { // the other node may not count as reachable yet
		_, err := iggy.TransferLeader(r.ctx, wire.TransferLeader{
			Kind: wire.TransferPartition, Stream: wire.Name("kafka"), Topic: wire.Name(topic), Target: other,
		})
		return err == nil
	})
	r.eventually("the search on the other leader", func() bool {
		listed, err := admin.ListOffsetsAfterMilli(r.ctx, 2000, topic)
		return err == nil && listed[topic][0].Offset == 2 && partition().Leader != preferred
	})
	r.eventually("the preferred leader", func() bool {
		_, err := admin.ElectLeaders(r.ctx, kadm.ElectPreferredReplica, nil)
		return err == nil && partition().Leader == preferred
	})

	r.reassign(admin)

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

// reassign moves the only replica of a topic to another node.
func (r *rig) reassign(admin *kadm.Client) {
	const single = "single"
	must(admin.CreateTopic(r.ctx, 1, 1, nil, single))
	must(0, r.client().ProduceSync(r.ctx, &kgo.Record{Topic: single}).FirstErr())
	partition := func() kadm.PartitionDetail { return must(admin.ListTopics(r.ctx, single))[single].Partitions[0] }
	alter := func(replicas ...int32) error {
		return must(admin.AlterPartitionAssignments(r.ctx, kadm.AlterPartitionAssignmentsReq{single: {0: replicas}}))[single][0].Err
	}
	r.eventually("the node table", func() bool { return alter(partition().Replicas...) == nil })
	to := (partition().Replicas[0] + 1) % 3
	for _, replicas := range [][]int32{{0, 0}, {7}, {256 + to}} {
		if err := alter(replicas...); !errors.Is(err, kerr.InvalidReplicaAssignment) {
			r.t.Errorf("replicas %v: %v", replicas, err)
		}
	}
	if err := alter(); !errors.Is(err, kerr.NoReassignmentInProgress) {
		r.t.Errorf("cancellation: %v", err)
	}
	must(0, alter(to))
	r.eventually("the end of the move", func() bool {
		moving := must(admin.ListPartitionReassignments(r.ctx, kadm.TopicsSet{single: {0: {}}}))
		if p, ok := moving[single][0]; ok && (len(p.AddingReplicas) != 1 || p.AddingReplicas[0] != to || len(p.RemovingReplicas) != 1) {
			r.t.Fatalf("the move is listed as %+v", p)
		}
		ends, err := admin.ListEndOffsets(r.ctx, single)
		return len(moving) == 0 && partition().Leader == to && err == nil && ends[single][0].Offset == 1
	})
}
