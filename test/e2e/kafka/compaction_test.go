package kafka

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// TestReplicaThatMissedPassesRevivesNoKey stops a node for the passes that delete a key and its tombstone, and then reads from it.
func TestReplicaThatMissedPassesRevivesNoKey(t *testing.T) {
	r := startRig(t)
	iggy := must(client.New(r.cluster.Options()))
	defer iggy.Close()
	must(0, iggy.Connect(r.ctx))
	r.eventually("the topic", func() bool { // until the cluster version is raised
		_, err := iggy.EnsureTopic(r.ctx, "kafka", topic, client.TopicConfig{Compacted: true, Options: wire.Options{
			{Key: "max.compaction.lag.ms", Value: wire.StringValue("1")}, {Key: "delete.retention.ms", Value: wire.StringValue("0")},
		}})
		return err == nil
	})
	producer, want := r.client(kgo.ProducerLinger(0)), map[string]string{}
	write := func(pairs ...string) {
		for _, pair := range pairs {
			key, value, set := strings.Cut(pair, "=")
			record := &kgo.Record{Topic: topic, Key: []byte(key)}
			if delete(want, key); set {
				record.Value, want[key] = []byte(value), value
			}
			must(0, producer.ProduceSync(r.ctx, record).FirstErr())
		}
	}
	write("deleted=1", "kept=1", "changed=1")
	leader := int32(-1)
	r.eventually("a leader", func() bool { leader = r.askLeader(producer); return leader >= 0 })
	away := r.cluster.Nodes()[leader]
	away.Kill()
	<-away.Process().Done()
	write("deleted", "changed=2", "last=1")
	r.eventually("two passes", func() bool {
		details, err := iggy.Topic(r.ctx, "kafka", topic)
		return err == nil && details.MessagesCount == 3
	})
	must(0, away.Relaunch(r.ctx))
	r.eventually("the first leader's return", func() bool {
		_, err := iggy.TransferLeader(r.ctx, wire.TransferLeader{
			Kind: wire.TransferPartition, Stream: wire.Name("kafka"), Topic: wire.Name(topic), Target: away.Name(), Keep: true,
		})
		return err == nil
	})

	consumer, got, epoch := r.client(kgo.ConsumeTopics(topic)), map[string]string{}, int32(0)
	for got["last"] == "" {
		fetches := consumer.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil && !kerr.IsRetriable(err) {
			t.Fatal(err)
		}
		for _, record := range fetches.Records() {
			if record.LeaderEpoch < epoch {
				t.Errorf("epoch %d follows %d", record.LeaderEpoch, epoch)
			}
			got[string(record.Key)], epoch = string(record.Value), record.LeaderEpoch
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
