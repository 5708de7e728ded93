package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// readRange asks for count records of partition 0. A program gets it as BROKERS TOPIC OFFSET COUNT ISOLATION, and prints recordLines.
// All other settings are the library's defaults.
type readRange struct {
	brokers, topic string
	offset         int64
	count          int
	isolation      string
}

// recordLine has the format of Kafka's console consumer.
func recordLine(offset int64, at time.Time, key, value []byte) string {
	return fmt.Sprintf("CreateTime:%d\tOffset:%d\t%s\t%s", at.UnixMilli(), offset, key, value)
}

func (r readRange) withJava(t *testing.T) []string {
	return strings.Split(strings.TrimSpace(run(t, "", java(t, "kafka", "org.apache.kafka.tools.consumer.ConsoleConsumer",
		"--bootstrap-server", r.brokers, "--topic", r.topic, "--partition", "0", "--offset", fmt.Sprint(r.offset),
		"--max-messages", fmt.Sprint(r.count), "--isolation-level", r.isolation, "--formatter-property", "print.timestamp=true",
		"--formatter-property", "print.offset=true", "--formatter-property", "print.key=true")...)), "\n")
}

func withPython(library string) func(readRange, *testing.T) []string {
	return func(r readRange, t *testing.T) []string {
		command := append(python("range_reader.py")(t), library, r.brokers, r.topic, fmt.Sprint(r.offset), fmt.Sprint(r.count), r.isolation)
		return strings.Split(strings.TrimSpace(run(t, "", command...)), "\n")
	}
}

func (r readRange) withFranz(t *testing.T) (lines []string) {
	level := kgo.ReadUncommitted()
	if r.isolation == "read_committed" {
		level = kgo.ReadCommitted()
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(r.brokers), kgo.FetchIsolationLevel(level),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: {0: kgo.NewOffset().At(r.offset)}}))
	check(t, err)
	defer consumer.Close()
	for ctx := deadline(t); len(lines) < r.count; {
		fetches := consumer.PollFetches(ctx)
		check(t, fetches.Err())
		for m := range fetches.RecordsAll() {
			lines = append(lines, recordLine(m.Offset, m.Timestamp, m.Key, m.Value))
		}
	}
	return lines
}

func (r readRange) withSarama(t *testing.T) (lines []string) {
	config := sarama.NewConfig()
	if r.isolation == "read_committed" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer([]string{r.brokers}, config)
	check(t, err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(r.topic, 0, r.offset)
	check(t, err)
	defer partition.Close()
	for ctx := deadline(t); len(lines) < r.count && ctx.Err() == nil; {
		select {
		case m := <-partition.Messages():
			lines = append(lines, recordLine(m.Offset, m.Timestamp, m.Key, m.Value))
		case <-ctx.Done():
		}
	}
	return lines
}

// withKafkaGo cannot skip markers or aborted records.
func (r readRange) withKafkaGo(t *testing.T) (lines []string) {
	// Close waits for the last fetch.
	reader := kafkago.NewReader(kafkago.ReaderConfig{Brokers: []string{r.brokers}, Topic: r.topic, MaxWait: 2 * time.Second})
	defer reader.Close()
	check(t, reader.SetOffset(r.offset))
	for ctx := deadline(t); len(lines) < r.count; {
		m, err := reader.ReadMessage(ctx)
		check(t, err)
		lines = append(lines, recordLine(m.Offset, m.Time, m.Key, m.Value))
	}
	return lines
}

// fillCompacted writes committed and aborted transactions, and has them compacted into an image of several fetches. An aborted and a
// committed record of the same producer follow.
func (c *cluster) fillCompacted(t *testing.T, topic string, codec int) (image []*kgo.Record, aborted, last *kgo.Record) {
	c.createTopic(t, topic, 1, "min.cleanable.dirty.ratio=0")
	producer := c.open(t, kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(franzCodecs[codec]))
	write := func(keys, step int, end kgo.TransactionEndTry) (records []*kgo.Record) {
		for key := 0; key < keys; key += step {
			at := time.Now().Add(-time.Duration(key%100) * 24 * time.Hour)
			records = append(records, &kgo.Record{Key: fmt.Append(nil, key), Value: fmt.Appendf(nil, "%0400d-%d", key, step), Timestamp: at})
		}
		check(t, producer.BeginTransaction())
		check(t, producer.ProduceSync(deadline(t), records...).FirstErr())
		check(t, producer.EndTransaction(deadline(t), end))
		return records
	}
	for key, r := range write(3000, 1, kgo.TryCommit) {
		if key%3 != 0 {
			image = append(image, r)
		}
	}
	write(3000, 7, kgo.TryAbort)
	image = append(image, write(3000, 3, kgo.TryCommit)...)
	c.setConfig(t, topic, "cleanup.policy", "compact")
	c.setConfig(t, topic, "segment.ms", "100")
	c.awaitRecords(t, topic, func(got []*kgo.Record) error {
		if used := int(got[0].Attrs.CompressionType()); len(got) != len(image) || used != codec {
			return fmt.Errorf("%d records, with codec %d", len(got), used)
		}
		return nil
	})
	c.setConfig(t, topic, "segment.ms", "86400000")
	return image, write(1, 1, kgo.TryAbort)[0], write(1, 2, kgo.TryCommit)[0]
}

func TestCompactedBatches(t *testing.T) {
	c := startWhippet(t, 1, `data_maintenance.messages.interval = "1s"`)
	for codec, topic := range allCodecs {
		image, aborted, last := c.fillCompacted(t, topic, codec)
		verify := func(name string, read func(readRange, *testing.T) []string, from int64, isolation string, after ...*kgo.Record) {
			t.Run(fmt.Sprint(name, "/", topic, "/", isolation, "/", from), func(t *testing.T) {
				var want []string
				for _, r := range slices.Concat(image, after) {
					if r.Offset >= from {
						want = append(want, recordLine(r.Offset, r.Timestamp, r.Key, r.Value))
					}
				}
				if got := read(readRange{c.brokers, topic, from, len(want), isolation}, t); !slices.Equal(got, want) {
					t.Errorf("%d records differ from the expected %d: %.2000v", len(got), len(want), sameSet(got, want))
				}
			})
		}
		const deleted, withinRun = 99, 101
		for name, read := range map[string]func(readRange, *testing.T) []string{
			"java": readRange.withJava, "franz-go": readRange.withFranz, "sarama": readRange.withSarama,
			"librdkafka": withPython("librdkafka"), "kafka-python": withPython("kafka-python"),
		} {
			verify(name, read, 0, "read_uncommitted", aborted, last)
			verify(name, read, deleted, "read_uncommitted", aborted, last)
			verify(name, read, withinRun, "read_committed", last)
		}
		verify("kafka-go", readRange.withKafkaGo, withinRun, "read_uncommitted")
	}
}
