package services

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func kafkaClient(f *fleet.Fleet, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(f.KafkaOptions(1, options...)...)
	noError(f.T, err)
	f.T.Cleanup(c.Close)
	return c
}

// consumeAndClose reads until it has a number of records.
func consumeAndClose(t *testing.T, c *kgo.Client, count int) {
	for count > 0 {
		fetched := c.PollFetches(t.Context())
		noError(t, fetched.Err())
		count -= fetched.NumRecords()
	}
	c.Close()
}

func TestThroughputOfEachTopic(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundWithMetrics(f)
		ctx := t.Context()
		s := shop{f, f.Connect(1)}
		for _, topic := range []string{"kafka", "iggy", "transaction", "jobs", "idle"} {
			s.create(topic, 2)
		}
		noError(t, s.c.CreateQueue(ctx, "s", "jobs", "workers", client.QueueConfig{}))

		producer := kafkaClient(f)
		for range 3 {
			noError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "s.kafka", Value: []byte("record")}).FirstErr())
		}
		// The server reads the records several times while it waits for more.
		consumeAndClose(t, kafkaClient(f, kgo.ConsumeTopics("s.kafka"), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(time.Second)), 3)

		s.send("iggy", 1, 5)
		for i := 1; i <= 3; i++ { // an auto-commit takes the poll to the leader
			poll := client.PollRequest{Stream: "s", Topic: "iggy", Partition: 1, Strategy: wire.FromOffset(0), Count: 2, AutoCommit: true}
			noError(t, fleet.ErrorOf(f.Connect(i).Poll(ctx, poll)))
		}

		transactor, err := s.c.Transactor(ctx, "id")
		noError(t, err)
		noError(t, transactor.Do(ctx, func(tx *client.Tx) error {
			tx.Send("s", "transaction", client.Message{Payload: []byte("record")})
			return nil
		}))

		s.send("jobs", 0, 4)
		noError(t, fleet.ErrorOf(s.c.Queue("s", "jobs", "workers").Receive(ctx, 4, time.Minute)))

		scrapeNodes(f, 1, 2, 3)
		noError(t, s.c.DeletePartitions(ctx, "s", "iggy", 1)) // a counter must not fall
		metrics := scrapeNodes(f, 1, 2, 3)
		for topic, want := range map[string][2]float64{"kafka": {3, 3}, "iggy": {5, 6}, "transaction": {1, 0}, "jobs": {4, 4}, "idle": {}} {
			label := `topic="` + topic + `"`
			got := [2]float64{
				metrics.sum("whippet_topic_received_messages_total", label), metrics.sum("whippet_topic_delivered_messages_total", label),
			}
			if got != want || len(metrics.values("whippet_topic_received_messages_total", label)) != 3 {
				t.Errorf("%s has received and delivered %v records, want %v", topic, got, want)
			}
		}
		for _, direction := range []string{"received", "delivered"} {
			ofTopics := metrics.sum("whippet_topic_" + direction + "_bytes_total")
			ofNodes := metrics.sum("whippet_" + direction + "_bytes_total")
			if ofTopics != ofNodes {
				t.Errorf("the topics have %s %v bytes, and the nodes %v", direction, ofTopics, ofNodes)
			}
		}
	})
}

func TestSizeOfATopic(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundWithMetrics(f)
		s := shop{f, f.Connect(1)}
		s.create("t", 3)
		for p := range uint32(3) {
			s.send("t", p, 100)
		}
		f.Await("three copies", func() bool {
			metrics := scrapeNodes(f, 1, 2, 3)
			size := metrics.sum("whippet_topic_size_bytes", `topic="t"`)
			return size >= float64(300*len("record")) && metrics.sum("whippet_topic_disk_bytes", `topic="t"`) == 3*size
		})
	})
}

func TestOneTopicCannotHideAnotherBlockedOne(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, withMetrics)
		s := shop{f, f.Connect(1)}
		block := func(topic string, partitions int32) {
			s.create(topic, uint32(partitions))
			producer := kafkaClient(f, kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
			noError(t, producer.BeginTransaction())
			var records []*kgo.Record
			for p := range partitions {
				records = append(records, &kgo.Record{Topic: "s." + topic, Partition: p})
			}
			noError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
			time.Sleep(5 * time.Second)
		}
		block("wide", 101)
		block("narrow", 1)
		metrics := scrapeNodes(f, 1)
		age := metrics.sum("whippet_topic_blocked_seconds", `topic="narrow"`)
		omitted := metrics.sum("whippet_partition_blocked_omitted")
		if age < 5 || omitted != 2 {
			t.Errorf("the younger transaction has the age %v, and %v partitions are omitted", age, omitted)
		}
	})
}
