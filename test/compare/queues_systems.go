package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

const (
	// queueKeys is the number of keys of an ordered queue. Each message has a random one.
	queueKeys = 10_000
	// queueBatchBytes is the default batch size of Kafka's Java producer.
	queueBatchBytes = 16 << 10
)

// shareGroup is a share group with the name of its topic.
type shareGroup struct {
	cluster    *cluster
	topic      string
	partitions int
	producer   *kgo.Client
	workers    sync.Map // the keys are *kgo.Client
	refused    firstError
}

func newShareGroup(ctx context.Context, c *cluster, partitions int) (_ workQueue, err error) {
	g := &shareGroup{cluster: c, partitions: partitions}
	if g.topic, err = c.createTopic(ctx, partitions, nil); err != nil {
		return nil, err
	}
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: wire.QueueStart, Value: new("earliest")}},
	}}}).RequestWith(ctx, c.control)
	if err == nil {
		err = kerr.ErrorForCode(altered.Resources[0].ErrorCode)
	}
	if err == nil {
		g.producer, err = c.client(kgo.DefaultProduceTopic(g.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(queueBatchBytes))
	}
	return g, err
}

func (g *shareGroup) send(ctx context.Context, n int) error {
	done := func(_ *kgo.Record, err error) { g.refused.set(err) }
	for i := range n {
		g.producer.Produce(ctx, &kgo.Record{Partition: int32(i % g.partitions), Value: queuePayload}, done)
	}
	return errors.Join(g.producer.Flush(ctx), g.refused.get())
}

func (g *shareGroup) work(ctx context.Context, handle func()) error {
	worker, err := g.cluster.client(kgo.ShareGroup(g.topic), kgo.ConsumeTopics(g.topic), kgo.ShareMaxRecords(queueBatch),
		kgo.FetchMaxWait(50*time.Millisecond), // the last acknowledgements of a turn wait for an empty fetch to end
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { g.refused.set(results.Error()) }))
	if err != nil {
		return err
	}
	defer worker.Close()
	g.workers.Store(worker, nil)
	for ctx.Err() == nil {
		for r := range worker.PollFetches(ctx).RecordsAll() {
			handle()
			r.Ack(kgo.AckAccept)
		}
	}
	return nil
}

// drained relies on the responses to the acknowledgements, since Kafka updates a share group's lag only with later writes.
func (g *shareGroup) drained(ctx context.Context) (err error) {
	for worker := range g.workers.Range {
		err = errors.Join(err, worker.(*kgo.Client).FlushAcks(ctx))
	}
	return errors.Join(err, g.refused.get())
}

func (g *shareGroup) close() { g.producer.Close() }

// whippetQueue is a queue with the name of its topic.
type whippetQueue struct {
	*whippetTopic

	ordered bool
}

func newWhippetQueue(ctx context.Context, w *whippetSystem, partitions int, ordered bool) (*whippetQueue, error) {
	t, err := w.newTopic(ctx, load{partitions: partitions})
	if err != nil {
		return nil, err
	}
	q := &whippetQueue{t.(*whippetTopic), ordered}
	return q, w.root.EnsureQueue(ctx, whippetStream, q.name, q.name, client.QueueConfig{OrderByKey: ordered})
}

func (q *whippetQueue) send(ctx context.Context, n int) (err error) {
	producer := q.system.root.Producer(whippetStream, q.name, client.WithStoredKeys(), client.WithBatchBytes(queueBatchBytes))
	for ; n > 0 && err == nil; n-- {
		m := client.Message{Payload: queuePayload}
		if q.ordered {
			m.Key = strconv.AppendInt(nil, rand.Int64N(queueKeys), 10)
		}
		err = producer.Enqueue(ctx, m, nil)
	}
	return errors.Join(err, producer.Close(ctx))
}

func (q *whippetQueue) work(ctx context.Context, handle func()) error {
	c, err := q.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	queue := c.Queue(whippetStream, q.name, q.name, client.WithPrefetch(queueBatch*q.load.partitions))
	return queue.Work(ctx, func(context.Context, client.Delivery) error {
		handle()
		return nil
	})
}

func (q *whippetQueue) drained(ctx context.Context) error {
	status, err := q.system.root.QueueStatus(ctx, whippetStream, q.name, q.name)
	if err != nil {
		return err
	}
	if total, complete := status.Total(); total.Backlog > 0 || !complete {
		return fmt.Errorf("messages are left: %+v", status.Partitions)
	}
	return nil
}

func (*whippetQueue) close() {}

// natsQueue has a work-queue stream for each partition, and a durable consumer with the name of each stream.
type natsQueue struct{ natsTopic }

func newNATSQueue(ctx context.Context, n *natsSystem, partitions int) (workQueue, error) {
	q := &natsQueue{natsTopic{system: n, leaders: make([]int, partitions)}}
	for i := range partitions {
		q.streams = append(q.streams, fmt.Sprint("queue-", i))
	}
	return q, q.forEachStream(ctx, func(ctx context.Context, i int) error {
		stream, err := n.admin.CreateStream(ctx, jetstream.StreamConfig{
			Name: q.streams[i], Storage: jetstream.FileStorage, Replicas: len(n.addresses), Retention: jetstream.WorkQueuePolicy,
		})
		if err != nil {
			return err
		}
		consumer, err := stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: q.streams[i], MaxAckPending: queueLocks})
		if err == nil && len(n.addresses) > 1 {
			q.leaders[i], err = strconv.Atoi(consumer.CachedInfo().Cluster.Leader)
		}
		return err
	})
}

func (q *natsQueue) send(ctx context.Context, n int) error {
	for i := range n {
		if _, err := q.system.admin.PublishAsync(q.streams[i%len(q.streams)], queuePayload); err != nil {
			return err
		}
		if (n-1-i)%queueLocks == 0 {
			select {
			case <-q.system.admin.PublishAsyncComplete(): // a refused message shows in the number of deliveries
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// work does not wait for the confirmation of acknowledgements, which is nats.go's default.
func (q *natsQueue) work(ctx context.Context, handle func()) error {
	for i, stream := range q.streams {
		js, err := q.system.connect(q.leaders[i])
		if err != nil {
			return err
		}
		defer js.Conn().Close()
		consumer, err := js.Consumer(ctx, stream, stream)
		if err != nil {
			return err
		}
		consuming, err := consumer.Consume(func(m jetstream.Msg) {
			handle()
			_ = m.Ack() // drained notices a failure
		}, jetstream.PullMaxMessages(queueBatch))
		if err != nil {
			return err
		}
		defer consuming.Stop()
	}
	<-ctx.Done()
	return nil
}

func (q *natsQueue) drained(ctx context.Context) error {
	left, err := q.count(ctx)
	if err == nil && left > 0 {
		err = fmt.Errorf("%d messages are left", left)
	}
	return err
}

func (*natsQueue) close() {}
