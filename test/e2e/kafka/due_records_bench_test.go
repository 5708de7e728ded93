package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	scheduledRecords = 400_000
	waves            = 4
	waveRecords      = 8000
	waveInterval     = time.Second
	// loadingTime is enough to produce the records, and to read their times after the restart.
	loadingTime = 12 * time.Second
)

// BenchmarkDueRecords schedules 400,000 records of 100 bytes in one partition, and restarts the node so that they are not in its memory.
// Four times, a random 2 % of them are due at once. It reports the rate at which one consumer gets those, and the node's CPU time for each.
// The names have the producer's client, the consumer's, and the records per batch.
func BenchmarkDueRecords(b *testing.B) {
	for _, producer := range []string{"go", "kafka"} {
		for _, consumer := range []string{"go", "kafka"} {
			for _, batch := range []int{100, 1000, 5000} {
				b.Run(fmt.Sprint(producer, "/", consumer, "/", batch), func(b *testing.B) { deliverDueRecords(b, producer, consumer, batch) })
			}
		}
	}
}

func deliverDueRecords(b *testing.B, producer, consumer string, batch int) {
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	node := harness.New(b, harness.Options{Kafka: true, KafkaFounders: true}).Node(0)
	c := must(client.Connect(ctx, "iggy://iggy:iggy@"+node.Addr()))
	defer c.Close()
	for _, name := range []string{topic, "dead"} {
		must(c.EnsureTopic(ctx, "kafka", name, client.TopicConfig{Partitions: 1}))
	}
	must(0, c.CreateQueue(ctx, "kafka", topic, "q", client.QueueConfig{AllowDelays: true, DeadLetterTopic: "kafka/dead"}))
	due := time.Now().Add(loadingTime).Truncate(100 * time.Millisecond)
	produceScheduled(ctx, node, c, producer, batch, due)
	must(0, node.Stop(ctx))
	must(0, node.Start())
	must(0, node.WaitReady(ctx, time.Minute))

	var received atomic.Int64
	waveEnds := make(chan time.Time, waves)
	var consuming sync.WaitGroup
	defer consuming.Wait()
	defer cancel()
	consuming.Go(func() {
		consumeQueue(ctx, node, consumer, func() {
			if received.Add(1)%waveRecords == 0 {
				waveEnds <- time.Now()
			}
		})
	})
	if time.Until(due) < time.Second {
		b.Error("the machine is too slow for the time of the records")
	}
	clock.Sleep(ctx, time.Until(due))
	cpu := cpuTime(node)
	var busy, end time.Duration
	for wave := range time.Duration(waves) {
		start := max(end, wave*waveInterval)
		end = harness.Await(b, time.Minute, "the due records", waveEnds).Sub(due)
		busy += end - start
	}
	b.ReportMetric(waves*waveRecords/busy.Seconds(), "records/s")
	b.ReportMetric(float64((cpuTime(node)-cpu).Microseconds())/(waves*waveRecords), "µs-CPU/record")
	b.ReportMetric(0, "ns/op")
}

// consumeQueue calls receive for each record until ctx ends.
func consumeQueue(ctx context.Context, node *harness.Node, consumer string, receive func()) {
	if consumer == "go" {
		c := must(client.Connect(ctx, "iggy://iggy:iggy@"+node.Addr()))
		defer c.Close()
		queue := c.Queue("kafka", topic, "q", client.WithConcurrency(8), client.WithPrefetch(500))
		_ = queue.Work(ctx, func(context.Context, client.Delivery) error { // after a failure, records are missing
			receive()
			return nil
		})
		return
	}
	c := must(kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ShareGroup("q"), kgo.ConsumeTopics(topic)))
	defer c.Close()
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(*kgo.Record) { receive() })
	}
}

func produceScheduled(ctx context.Context, node *harness.Node, c *client.Client, producer string, batch int, due time.Time) {
	kafka := must(kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.DefaultProduceTopic(topic), kgo.ManualFlushing()))
	defer kafka.Close()
	random := rand.New(rand.NewPCG(1, 1))
	ranks := random.Perm(scheduledRecords)
	for ; len(ranks) > 0; ranks = ranks[batch:] {
		var messages []client.Message
		for _, rank := range ranks[:batch] {
			m := client.Message{Payload: fmt.Appendf(nil, "%0100x", random.Uint64())}
			m.DeliverAt = due.Add(time.Duration(rank/waveRecords) * waveInterval)
			if rank >= waves*waveRecords {
				m.DeliverAt = due.Add(time.Hour + time.Duration(rank)*time.Second)
			}
			messages = append(messages, m)
		}
		if producer == "go" {
			must(c.Send(ctx, "kafka", topic, wire.PartitionID(0), messages...))
			continue
		}
		for _, m := range messages {
			headers := []kgo.RecordHeader{{Key: wire.HeaderDeliverAt, Value: m.DeliverAt.AppendFormat(nil, time.RFC3339Nano)}}
			kafka.Produce(ctx, &kgo.Record{Value: m.Payload, Headers: headers}, func(_ *kgo.Record, err error) { must(0, err) })
		}
		must(0, kafka.Flush(ctx))
	}
}
