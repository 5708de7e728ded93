package kafka_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/server"
)

// franz-go never adopts a topic's new id, so its consumers continue only if they fetch by name.
func TestFranzConsumerContinuesWithNewTopicID(t *testing.T) {
	t.Parallel()
	const pause = 10 * time.Millisecond
	for name, change := range offsetRestarts {
		t.Run(name, func(t *testing.T) {
			n := start(t, func(c *server.Config) { c.Kafka.AutoCreate = false }) // or a consumer could recreate the deleted topic first
			c := n.coordinator(n.dial(), "consumer")
			c.mustCreate("t", 2)
			consumers := map[string]*kgo.Client{}
			for kind, opts := range map[string][]kgo.Opt{
				"no group":       nil,
				"own name":       {kgo.SoftwareNameAndVersion("billing", "1")},
				"classic group":  {kgo.ConsumerGroup("classic")},
				"consumer group": {kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer()},
			} {
				consumers[kind] = n.franz(append(opts, kgo.ConsumeTopics("t"), kgo.FetchMaxWait(5*pause), kgo.MetadataMinAge(pause),
					kgo.RetryBackoffFn(func(int) time.Duration { return pause }))...)
			}
			// It keeps producing, because a consumer that finds its offset out of range may resume at the end.
			awaitValue := func(value string) {
				for kind, consumer := range consumers {
					n.eventually(kind+" to consume "+value, func() bool {
						req := produceRequest("t", batch(nil, "other"), batch(nil, value))
						c.send(req)
						c.receive(req)
						ctx, cancel := context.WithTimeout(n.ctx, 5*pause)
						defer cancel()
						return slices.ContainsFunc(consumer.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return string(r.Value) == value })
					})
				}
			}
			awaitValue("before")
			change(n, n.iggy())
			for _, consumer := range consumers {
				consumer.ForceMetadataRefresh()
			}
			awaitValue("after")
			// The group's member gets the partitions again under their new id.
			id := c.metadata("t").Topics[0].TopicID
			n.eventually("the new id to be assigned", func() bool {
				g := c.describeConsumers("consumer")
				return g.State == "Stable" && slices.ContainsFunc(g.Members[0].Assignment.TopicPartitions,
					func(t kmsg.AssignmentTopicPartition) bool { return t.TopicID == id })
			})
			awaitValue("reassigned")
		})
	}
}

// franz-go accepts a new id only by forgetting the topic, and then numbers its batches from 0 again in the same epoch.
func TestFranzProducerLosesNothingWithNewTopicID(t *testing.T) {
	t.Parallel()
	for name, change := range offsetRestarts {
		t.Run(name, func(t *testing.T) {
			n := start(t)
			n.dial().mustCreate("t", 2)
			producer := n.franz(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
			produce := func(value string) int64 {
				r, err := producer.ProduceSync(n.ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).First()
				if err != nil {
					t.Fatal(err)
				}
				return r.Offset
			}
			produce("before")
			change(n, n.iggy())
			producer.PurgeTopicsFromClient("t")
			at := kgo.NewOffset().At(produce("after"))
			consumer := n.franz(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: at}}))
			if got := consumer.PollRecords(n.ctx, 1).Records(); len(got) != 1 || string(got[0].Value) != "after" {
				t.Errorf("the acknowledged record is not at %v", at)
			}
		})
	}
}
