package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzCodecs are in the order of allCodecs.
var franzCodecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// franzProducers is the half of franzWorkload that sends.
func franzProducers(ctx context.Context, brokers, topic string, input <-chan record, h *history) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	producers := map[string]*kgo.Client{}
	for i, codec := range franzCodecs {
		producer, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.ProducerBatchCompression(codec))
		if err != nil {
			return err
		}
		defer producer.Close()
		producers[allCodecs[i]] = producer
	}
	var sending sync.WaitGroup
	for r := range input {
		if ctx.Err() != nil {
			break
		}
		out := &kgo.Record{
			Topic: topic, Key: []byte(r.key()), Value: []byte(r.value()),
			Headers: []kgo.RecordHeader{{Key: "h", Value: []byte(r.header())}},
		}
		sending.Add(1)
		producers[r.codec].Produce(ctx, out, func(_ *kgo.Record, err error) {
			defer sending.Done()
			if err != nil {
				fail(fmt.Errorf("send %s: %w", r.key(), err))
				return
			}
			h.acknowledge(r.key(), position{out.Partition, out.Offset})
		})
	}
	sending.Wait()
	return context.Cause(ctx)
}

func franzWorkload(ctx context.Context, brokers, topic string, input <-chan record, h *history) error {
	seeds := kgo.SeedBrokers(strings.Split(brokers, ",")...)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	admin, err := kadm.NewOptClient(seeds)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.CreateTopic(ctx, partitions, -1, nil, topic); err != nil {
		return err
	}
	consumer, err := kgo.NewClient(seeds, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic))
	if err != nil {
		return err
	}
	defer consumer.Close()

	var sending sync.WaitGroup
	defer sending.Wait()
	seen := map[string]bool{}
	produced, cancel := context.WithCancel(ctx) // done once the history has all records
	sending.Go(func() {
		defer cancel()
		if err := franzProducers(ctx, brokers, topic, input, h); err != nil {
			fail(err)
		}
	})
	poll := func(ctx context.Context) {
		fetches := consumer.PollFetches(ctx)
		var lostSession *kgo.ErrGroupSession // the consumer joins again
		if err := fetches.Err(); err != nil && ctx.Err() == nil && !kerr.IsRetriable(err) && !errors.As(err, &lostSession) {
			fail(fmt.Errorf("poll: %w", err))
		}
		for r := range fetches.RecordsAll() {
			seen[string(r.Key)] = true
			h.observe(observation{position{r.Partition, r.Offset}, content{string(r.Key), string(r.Value), string(r.Headers[0].Value)}})
		}
	}
	for produced.Err() == nil {
		poll(produced)
	}
	for sent, _ := h.progress(); ctx.Err() == nil && len(seen) < sent; {
		poll(ctx)
	}
	return errors.Join(context.Cause(ctx), consumer.CommitUncommittedOffsets(ctx))
}

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func saramaWorkload(ctx context.Context, brokers, topic string, input <-chan record, h *history) error {
	seeds := strings.Split(brokers, ",")
	admin, err := sarama.NewClusterAdmin(seeds, saramaConfig())
	if err != nil {
		return err
	}
	defer admin.Close()
	if err := admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: -1}, false); err != nil {
		return err
	}
	producers := map[string]sarama.SyncProducer{}
	for i, codec := range allCodecs {
		config := saramaConfig()
		config.Producer.Compression = sarama.CompressionCodec(i)
		if producers[codec], err = sarama.NewSyncProducer(seeds, config); err != nil {
			return err
		}
		defer producers[codec].Close()
	}
	member := &saramaMember{history: h, unread: map[string]bool{}}
	for r := range input {
		partition, offset, err := producers[r.codec].SendMessage(&sarama.ProducerMessage{
			Topic: topic, Key: sarama.StringEncoder(r.key()), Value: sarama.StringEncoder(r.value()),
			Headers: []sarama.RecordHeader{{Key: []byte("h"), Value: []byte(r.header())}},
		})
		if err != nil {
			return err
		}
		h.acknowledge(r.key(), position{partition, offset})
		member.unread[r.key()] = true
	}
	group, err := sarama.NewConsumerGroup(seeds, topic, saramaConfig())
	if err != nil {
		return err
	}
	for ctx, member.finish = context.WithCancel(ctx); ctx.Err() == nil && err == nil; {
		err = group.Consume(ctx, []string{topic}, member)
	}
	return errors.Join(err, group.Close())
}

// saramaMember calls finish when it has read all records.
type saramaMember struct {
	history *history
	finish  context.CancelFunc

	mu     sync.Mutex
	unread map[string]bool
}

func (*saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *saramaMember) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		m.history.observe(observation{position{r.Partition, r.Offset}, content{string(r.Key), string(r.Value), string(r.Headers[0].Value)}})
		session.MarkMessage(r, "")
		m.mu.Lock()
		if delete(m.unread, string(r.Key)); len(m.unread) == 0 {
			m.finish()
		}
		m.mu.Unlock()
	}
	return nil
}

func kafkaGoWorkload(ctx context.Context, brokers, topic string, input <-chan record, h *history) error {
	seeds := strings.Split(brokers, ",")
	created, err := (&kafkago.Client{Addr: kafkago.TCP(seeds...)}).CreateTopics(ctx, &kafkago.CreateTopicsRequest{
		Topics: []kafkago.TopicConfig{{Topic: topic, NumPartitions: partitions, ReplicationFactor: -1}},
	})
	if err != nil {
		return err
	} else if err := created.Errors[topic]; err != nil {
		return err
	}
	batches, unread := make([][]kafkago.Message, len(allCodecs)), map[string]bool{}
	for r := range input {
		codec := slices.Index(allCodecs, r.codec)
		batches[codec] = append(batches[codec], kafkago.Message{
			Key: []byte(r.key()), Value: []byte(r.value()), Headers: []kafkago.Header{{Key: "h", Value: []byte(r.header())}},
		})
		unread[r.key()] = true
	}
	for codec, batch := range batches {
		writer := &kafkago.Writer{
			Addr: kafkago.TCP(seeds...), Topic: topic, RequiredAcks: kafkago.RequireAll, Compression: kafkago.Compression(codec),
			Completion: func(messages []kafkago.Message, _ error) { // WriteMessages returns the error
				for _, m := range messages {
					h.acknowledge(string(m.Key), position{int32(m.Partition), m.Offset})
				}
			},
		}
		if err := errors.Join(writer.WriteMessages(ctx, batch...), writer.Close()); err != nil {
			return err
		}
	}
	reader := kafkago.NewReader(kafkago.ReaderConfig{Brokers: seeds, Topic: topic, GroupID: topic})
	defer reader.Close()
	for len(unread) > 0 {
		m, err := reader.ReadMessage(ctx) // which commits
		if err != nil {
			return err
		}
		delete(unread, string(m.Key))
		h.observe(observation{position{int32(m.Partition), m.Offset}, content{string(m.Key), string(m.Value), string(m.Headers[0].Value)}})
	}
	return nil
}
