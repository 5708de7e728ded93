package kafka

import (
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/whippettest"
)

func TestRestoreKeepsGroupOffsets(t *testing.T) {
	const groups = 6 // their coordinators are on all nodes
	r, source := startStableRig(t), whippettest.Start(t)
	kafka := must(kgo.NewClient(kgo.SeedBrokers(source.KafkaAddr()), kgo.AllowAutoTopicCreation()))
	defer kafka.Close()
	for i := range groups {
		must(0, kafka.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
		p := kmsg.OffsetCommitRequestTopicPartition{Offset: int64(i + 1), LeaderEpoch: 9, Metadata: new("note")}
		req := &kmsg.OffsetCommitRequest{Group: strconv.Itoa(i), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}},
		}}
		r.eventually("a commit", func() bool {
			resp, err := req.RequestWith(r.ctx, kafka)
			return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	from, to := must(client.Connect(r.ctx, source.ConnectionString())), must(client.New(r.cluster.Options()))
	defer from.Close()
	defer to.Close()
	must(0, to.Connect(r.ctx))
	vault := &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	manifest := must(backup.Create(r.ctx, from, vault, backup.Options{}))
	restored := r.client()
	r.coordinator(restored) // the cluster version has been raised
	must(0, backup.Restore(r.ctx, to, vault, manifest))

	for i := range groups {
		var resp *kmsg.OffsetFetchResponse
		r.eventually("the offsets", func() bool {
			var err error
			resp, err = (&kmsg.OffsetFetchRequest{Group: strconv.Itoa(i)}).RequestWith(r.ctx, restored)
			return err == nil && resp.ErrorCode == 0
		})
		if p := resp.Topics[0].Partitions[0]; p.Offset != int64(i+1) || p.LeaderEpoch != -1 || *p.Metadata != "note" {
			t.Errorf("group %d: got %+v", i, p)
		}
	}
	if lags := must(to.KafkaGroupLags(r.ctx, "kafka", topic)); len(lags) != groups || lags[0].Messages() != groups-1 {
		t.Errorf("lags: %+v", lags)
	}
}
