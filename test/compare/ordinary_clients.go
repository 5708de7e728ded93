package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// commitInterval is that of Kafka Streams with exactly-once processing, and the shortest that franz-go accepts.
const commitInterval = 100 * time.Millisecond

// kafkaClients are idempotent producers with acks=all, and a consumer at the tail. Each has its own connections.
type kafkaClients struct {
	producers []*kgo.Client
	consumer  *kgo.Client
	failure   firstError
}

func kafkaClientsOf(c *cluster, topic string, row ordinaryRow) connectFunc {
	return func(ctx context.Context) (ordinaryClients, error) {
		k := new(kafkaClients)
		err := k.connect(ctx, c, topic, row)
		if err != nil {
			k.close()
		}
		return k, err
	}
}

func (k *kafkaClients) connect(ctx context.Context, c *cluster, topic string, row ordinaryRow) error {
	for range ordinaryProducers {
		producer, err := c.client(append(retryEvery(100*time.Millisecond), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(ordinaryLinger),
			kgo.ProducerBatchCompression(kgo.NoCompression()))...)
		if err != nil {
			return err
		}
		k.producers = append(k.producers, producer)
	}
	if row.group {
		return k.joinGroup(ctx, c, topic)
	}
	ends, err := c.admin.ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	from := map[int32]kgo.Offset{}
	ends.Each(func(end kadm.ListedOffset) { from[end.Partition] = kgo.NewOffset().At(end.Offset) })
	k.consumer, err = c.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.FetchMaxWait(500*time.Millisecond))
	return err
}

// joinGroup resumes where the previous turn has committed, so the check of the records also checks the commits.
func (k *kafkaClients) joinGroup(ctx context.Context, c *cluster, topic string) (err error) {
	if err := retry(ctx, func() error { // Kafka creates its coordinators for the first group
		_, err := c.admin.FetchOffsets(ctx, topic)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return err
	}); err != nil {
		return fmt.Errorf("find the group's coordinator: %w", err)
	}
	joined := make(chan struct{})
	announce := sync.OnceFunc(func() { close(joined) })
	k.consumer, err = c.client(append(retryEvery(100*time.Millisecond), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.AutoCommitInterval(commitInterval), kgo.GreedyAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { announce() }))...)
	if err != nil {
		return err
	}
	select {
	case <-joined:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("join the group: %w", ctx.Err())
	}
}

func (k *kafkaClients) send(ctx context.Context, producer int, value []byte) {
	record := &kgo.Record{Key: strconv.AppendInt(nil, rand.Int64N(1e6), 10), Value: value}
	k.producers[producer].Produce(ctx, record, func(_ *kgo.Record, err error) { k.failure.set(err) })
}

func (k *kafkaClients) flush(ctx context.Context) error {
	for _, producer := range k.producers {
		k.failure.set(producer.Flush(ctx))
	}
	return k.failure.get()
}

func (k *kafkaClients) poll(ctx context.Context, visit func([]byte)) error {
	fetches := k.consumer.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) { visit(r.Value) })
	return fetches.Err()
}

func (k *kafkaClients) close() {
	for _, producer := range k.producers {
		producer.Close()
	}
	if k.consumer != nil {
		k.consumer.Close() // a member commits before it leaves
	}
}
