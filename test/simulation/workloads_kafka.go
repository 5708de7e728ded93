package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// newKafkaClient returns a franz-go client with default options. Its seed is a service name, which leads to the current members in turn.
func (w *world) newKafkaClient(options ...kgo.Opt) *kgo.Client {
	return w.newKafkaClientWith(w.dialer(clientHost), options)
}

func (a *actor) newKafkaClient(options ...kgo.Opt) *kgo.Client {
	return a.newKafkaClientWith(a.dial, append(a.rackOptions(), options...))
}

func (w *world) newKafkaClientWith(from simnet.Dialer, options []kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(w.withCluster(from, options)...)
	if err != nil {
		panic(err) // the options are the simulation's own
	}
	return c
}

// withCluster adds the options that connect a client to the cluster.
func (w *world) withCluster(from simnet.Dialer, options []kgo.Opt) []kgo.Opt {
	const service = "cluster:9092"
	var turn atomic.Uint32
	dial := func(ctx context.Context, _, to string) (net.Conn, error) {
		if members := w.members(); to == service && len(members) > 0 {
			to = address(members[int(turn.Add(1))%len(members)].host, kafkaPort)
		}
		return from(ctx, to)
	}
	return append(options, kgo.SeedBrokers(service), kgo.Dialer(dial))
}

// callKafka makes a call with franz-go, which may return after its deadline.
func (w *world) callKafka(ctx context.Context, who, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, w.stretch(patience))
	defer cancel()
	err := f(ctx)
	if err != nil {
		w.debug(who, "%s: %v", what, err)
	}
	return err
}

func (w *world) kafkaRecord(t *topic, r *kgo.Record) model.Record {
	if r.Value == nil {
		return model.Record{Offset: uint64(r.Offset), Send: w.history.TombstoneOf(string(r.Key))}
	}
	return model.Record{Offset: uint64(r.Offset), Send: t.identify(r.Value)}
}

// produceWithKafka runs an idempotent producer.
func produceWithKafka(a *actor) { a.produceWithKafkaAs() }

func (a *actor) produceWithKafkaAs(login ...kgo.Opt) {
	c := a.newKafkaClient(append(login, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer c.Close()
	var replaced atomic.Bool
	for a.pause(400 * time.Millisecond) {
		if replaced.Swap(false) { // franz-go leaves it to the application to accept a topic with a new ID
			c.PurgeTopicsFromClient(a.topic.kafkaName())
		}
		for i := a.rng.IntN(4); i >= 0 && c.BufferedProduceRecords() < 50; i-- {
			s := a.newKafkaSend(false)
			a.produceRecord(c, s, func(err error) { replaced.CompareAndSwap(false, errors.Is(err, kerr.UnknownTopicID)) })
		}
	}
}

func consumeWithKafka(a *actor) {
	a.runKafkaGroup("kafka-group", func(*actor) []kgo.Opt { return nil })
}

// consumeWithBothProtocols has most members use group.protocol=consumer.
func consumeWithBothProtocols(a *actor) {
	a.runKafkaGroup("consumer-group", func(a *actor) []kgo.Opt {
		if oneIn(a.rng, 3) {
			return nil
		}
		return []kgo.Opt{kgo.ServerSideBalancer()}
	})
}

// runKafkaGroup runs a consumer group with one member that stays and one that comes and goes.
func (a *actor) runKafkaGroup(group string, options func(*actor) []kgo.Opt) {
	defer a.helpers.Wait()
	member := func(a *actor, stay time.Duration) {
		ctx, cancel := context.WithTimeout(a.ctx, stay)
		defer cancel()
		c := a.newKafkaClient(append(options(a), kgo.ConsumerGroup(group), kgo.ConsumeTopics(a.topic.kafkaName()), kgo.WithContext(a.ctx))...)
		defer c.Close()
		for ctx.Err() == nil {
			a.fetchWithKafka(ctx, c)
		}
	}
	a.fork("0", func(a *actor) { member(a, time.Hour) })
	a.fork("1", func(a *actor) {
		for a.pause(10 * time.Second) {
			member(a, upTo(a.rng, 20*time.Second))
		}
	})
}

// fetchWithKafka records the result of one poll.
func (a *actor) fetchWithKafka(ctx context.Context, c *kgo.Client) {
	a.linger(ctx)
	fetches := c.PollFetches(ctx)
	for _, r := range fetches.Records() {
		a.received.recordKafka(a, a.topic.partition(uint32(r.Partition)), a.kafkaRecord(a.topic, r))
	}
	if err := fetches.Err(); err != nil {
		a.debug(a.name, "fetch: %v", err)
		// franz-go reports an offset out of range only after five resets. From then on it waits 5 s after each, which never ends if
		// retention deletes the log's start in that time. It does the same with Kafka.
		if errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.OffsetOutOfRange) {
			c.PurgeTopicsFromClient(a.topic.kafkaName())
			c.AddConsumeTopics(a.topic.kafkaName())
		}
		sleep(ctx, 100*time.Millisecond)
	}
}

func (w *world) kafkaMessage(s *model.Send) *kgo.Record {
	t := w.topic(s.Partition.Topic)
	r := &kgo.Record{Topic: t.kafkaName(), Partition: int32(s.Partition.ID)}
	if s.Key != "" {
		r.Key = []byte(s.Key)
	}
	if !s.Tombstone {
		r.Value = t.payload(s.ID)
	}
	if at := w.deliverAt(s); at != "" {
		r.Headers = []kgo.RecordHeader{{Key: wire.HeaderDeliverAt, Value: []byte(at)}}
	}
	return r
}

// newKafkaSend records the start of a send with franz-go to any partition.
func (a *actor) newKafkaSend(timed bool) *model.Send {
	return a.recordSend(model.Send{Partition: a.topic.partition(a.topic.anyPartition(a.rng)), Timed: timed, Pipelined: true})
}

// produceRecord hands a message to franz-go, which retries without limit, so an error leaves the outcome unknown.
func (a *actor) produceRecord(c *kgo.Client, s *model.Send, failed func(error)) {
	c.Produce(context.Background(), a.kafkaMessage(s), func(r *kgo.Record, err error) {
		if err != nil {
			a.debug(a.name, "produce: %v", err)
			a.history.Finish(s, model.Unknown, 0)
			failed(err)
			return
		}
		a.history.Finish(s, model.Acknowledged, uint64(r.Offset)) // -1 becomes model.NoOffset
		a.succeeded()
	})
}

// readEverythingWithKafka reads each partition up to the end that ListOffsets reports.
func (w *world) readEverythingWithKafka() {
	for _, t := range w.topics {
		if slices.ContainsFunc(partitionsOf([]*topic{t}), w.history.MayFail) {
			continue
		}
		err := w.readTopicWithKafka(t, kgo.ReadUncommitted())
		if err == nil && w.history.HasTransactions() {
			err = w.readTopicWithKafka(t, kgo.ReadCommitted())
		}
		if err != nil {
			w.fail(model.NoLoss, "%s cannot be read with Kafka's protocol: %v", t.name, err)
		}
	}
}

func (w *world) readTopicWithKafka(t *topic, level kgo.IsolationLevel) error {
	ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
	defer cancel()
	c := w.newKafkaClient(kgo.ConsumeTopics(t.kafkaName()), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer c.Close()
	began, admin := w.now(), kadm.NewClient(c)
	starts, err := admin.ListStartOffsets(ctx, t.kafkaName())
	if err != nil {
		return err
	}
	ends, err := admin.ListEndOffsets(ctx, t.kafkaName())
	if err != nil {
		return err
	}
	unread := map[int32]int64{} // by partition: its end
	for id, end := range ends[t.kafkaName()] {
		if end.Err != nil {
			return fmt.Errorf("the end of partition %d: %w", id, end.Err)
		}
		if start, _ := starts.Lookup(t.kafkaName(), id); start.Offset < end.Offset {
			unread[id] = end.Offset
		}
	}
	records := map[uint32][]model.Record{}
	for len(unread) > 0 {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("the ends %v were not reached: %w", unread, fetches.Err())
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			read := records[uint32(p.Partition)]
			if len(read) > 0 && int64(read[len(read)-1].Offset) < p.LogStartOffset {
				delete(records, uint32(p.Partition)) // retention has overtaken the reader, so it counts as a read from the new start
			}
		})
		for _, r := range fetches.Records() {
			if !r.Attrs.IsControl() {
				records[uint32(r.Partition)] = append(records[uint32(r.Partition)], w.kafkaRecord(t, r))
			}
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}
	for id := range t.partitions.Load() {
		w.history.Read(model.Read{
			Reader: "the final Kafka reader", Partition: t.partition(id), Span: w.since(began), Records: records[id],
			EndAsOf: began, Checks: model.NoLoss, Uncommitted: level == kgo.ReadUncommitted(),
		})
	}
	return nil
}
