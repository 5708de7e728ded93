package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// turn is one measurement of a cluster, on a topic of its own.
type turn struct {
	*workload

	cluster    *cluster
	topic      string
	partitions int
	duration   time.Duration
	maxBytes   int // of the values that are produced
}

// throughput is the result of a run at the highest rate.
type throughput struct {
	rate                 float64 // records per second
	serverCPU, clientCPU float64 // microseconds per record
}

// meter measures a run that returns its number of records.
func (t *turn) meter(run func() (int, error)) (throughput, error) {
	start, server, client := time.Now(), t.cluster.cpu(), ownCPU()
	n, err := run()
	return throughput{float64(n) / time.Since(start).Seconds(), each(t.cluster.cpu()-server, n), each(ownCPU()-client, n)}, err
}

// sender is an idempotent producer with acks=all.
type sender struct {
	*kgo.Client

	turn    *turn
	sent    tally
	failure firstError
	done    func(*kgo.Record, error)
}

func (t *turn) newIdleSender(options ...kgo.Opt) (*sender, error) {
	client, err := t.cluster.client(append(options, kgo.DefaultProduceTopic(t.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchCompression(t.codec))...)
	if err != nil {
		return nil, err
	}
	s := &sender{Client: client, turn: t}
	s.done = func(_ *kgo.Record, err error) { s.failure.set(err) }
	return s, nil
}

func (s *sender) sendFirstRecords(ctx context.Context) {
	for i := range s.turn.partitions {
		s.Produce(ctx, &kgo.Record{Partition: int32(i), Value: s.turn.values[0]}, s.done)
	}
}

// newSender connects to every leader by sending the record at offset 0, which is not measured.
func (t *turn) newSender(ctx context.Context, options ...kgo.Opt) (*sender, error) {
	s, err := t.newIdleSender(options...)
	if err != nil {
		return nil, err
	}
	s.sendFirstRecords(ctx)
	if err := s.flush(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// send changes the partition every 64 KiB, like franz-go's default partitioner.
func (s *sender) send(ctx context.Context, key []byte) {
	t, n := s.turn, s.sent.records
	value := t.values[n%len(t.values)]
	s.sent.add(value)
	s.Produce(ctx, &kgo.Record{Partition: int32(n * t.size >> 16 % t.partitions), Key: key, Value: value}, s.done)
}

// flush waits for all acknowledgements, and returns the first error of a record.
func (s *sender) flush(ctx context.Context) error {
	s.failure.set(s.Flush(ctx))
	return s.failure.get()
}

// read consumes a number of records from offset 1 on.
func (t *turn) read(ctx context.Context, records int, visit func(*kgo.Record), options ...kgo.Opt) (got tally, err error) {
	from := map[int32]kgo.Offset{}
	for i := range t.partitions {
		from[int32(i)] = kgo.NewOffset().At(1)
	}
	// With the default of 5 s, a fetch for partitions that are exhausted would delay the rest of another partition on the same broker.
	client, err := t.cluster.client(append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.topic: from}),
		kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return got, err
	}
	defer client.Close()
	return fetchRecords(ctx, client, records, visit)
}

// fetchRecords polls a client until it has returned a number of records.
func fetchRecords(ctx context.Context, client *kgo.Client, records int, visit func(*kgo.Record)) (got tally, err error) {
	for got.records < records {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return got, fmt.Errorf("after %d of %d records: %w", got.records, records, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got.add(r.Value)
			visit(r)
		})
	}
	return got, nil
}

// verify checks that the topic holds, and the consumer got, exactly what was acknowledged.
func (t *turn) verify(ctx context.Context, sent, got tally) error {
	stored, err := t.cluster.countRecords(ctx, t.topic)
	if stored -= t.partitions; err == nil && (stored != sent.records || got != sent) {
		err = fmt.Errorf("sent %+v, but the topic has %d records and the consumer got %+v", sent, stored, got)
	}
	return err
}

// measureThroughput produces for the duration, and then reads everything repeatedly for half as long.
func (t *turn) measureThroughput(ctx context.Context) (produced, consumed throughput, err error) {
	s, err := t.newSender(ctx, retryEvery(100*time.Millisecond)...)
	if err != nil {
		return produced, consumed, err
	}
	defer s.Close()
	produced, err = t.meter(func() (int, error) {
		for end := time.Now().Add(t.duration); time.Now().Before(end) && s.sent.records*t.size < t.maxBytes && ctx.Err() == nil; {
			for range 100 {
				s.send(ctx, nil)
			}
		}
		return s.sent.records, s.flush(ctx)
	})
	if err != nil {
		return produced, consumed, fmt.Errorf("produce: %w", err)
	}
	var got tally
	consumed, err = t.meter(func() (n int, err error) {
		for end := time.Now().Add(t.duration / 2); n == 0 || time.Now().Before(end) && got == s.sent; n += got.records {
			if got, err = t.read(ctx, s.sent.records, func(*kgo.Record) {}); err != nil {
				return n, err
			}
		}
		return n, nil
	})
	if err != nil {
		return produced, consumed, fmt.Errorf("consume: %w", err)
	}
	return produced, consumed, t.verify(ctx, s.sent, got)
}

// measureLatency produces at a fixed rate, in a burst every millisecond and without lingering. It returns the p99 of the time from when a
// record was due until the consumer has it, so a producer that falls behind counts. The first fifth of the run is not measured.
func (t *turn) measureLatency(ctx context.Context, rate float64) (time.Duration, error) {
	s, err := t.newSender(ctx, append(retryEvery(100*time.Millisecond), kgo.ProducerLinger(0))...)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	if _, err := t.cluster.awaitRecords(ctx, t.topic, t.partitions); err != nil {
		return 0, err
	}
	records := max(min(int(rate*t.duration.Seconds()), t.maxBytes/t.size), 1)
	dueAt := func(record int) time.Duration { return time.Duration(float64(record)/rate*1000) * time.Millisecond }
	var (
		reader    sync.WaitGroup
		got       tally
		readErr   error
		latencies = make([]time.Duration, 0, records)
		start     = time.Now().Add(100 * time.Millisecond) // the consumer connects meanwhile
		from      = dueAt(records / 5)
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reader.Go(func() {
		got, readErr = t.read(ctx, records, func(r *kgo.Record) {
			if len(r.Key) == 8 && time.Duration(binary.BigEndian.Uint64(r.Key)) >= from {
				latencies = append(latencies, time.Since(start)-time.Duration(binary.BigEndian.Uint64(r.Key)))
			}
		})
	})
	for s.sent.records < records && ctx.Err() == nil {
		due := dueAt(s.sent.records)
		time.Sleep(time.Until(start.Add(due)))
		for key := binary.BigEndian.AppendUint64(nil, uint64(due)); s.sent.records < records && dueAt(s.sent.records) == due; {
			s.send(ctx, key)
		}
	}
	if err = s.flush(ctx); err != nil {
		cancel()
	}
	reader.Wait()
	if err = errors.Join(err, readErr); err != nil {
		return 0, err
	}
	if len(latencies) == 0 {
		return 0, errors.New("the consumer got the records without their keys")
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100], t.verify(ctx, s.sent, got)
}

// measureFailover kills the leader of the topic's only partition. For one producer per set of options, it returns the time until the next
// record is acknowledged.
func (t *turn) measureFailover(ctx context.Context, producers ...[]kgo.Opt) ([]time.Duration, error) {
	var senders []*sender
	for _, options := range producers {
		s, err := t.newSender(ctx, options...)
		if err != nil {
			return nil, err
		}
		defer s.Close()
		senders = append(senders, s)
	}
	// franz-go does not refresh metadata that is younger than 5 s, as that of a long-running producer rarely is.
	time.Sleep(5 * time.Second)
	leader := -1
	if err := retry(ctx, func() error {
		topics, err := t.cluster.admin.ListTopics(ctx, t.topic)
		p := topics[t.topic].Partitions[0]
		if leader = int(p.Leader); err == nil && (leader < 0 || len(p.ISR) < len(t.cluster.addresses)) {
			err = fmt.Errorf("the leader is %d, and the in-sync replicas are %v", leader, p.ISR)
		}
		return err
	}); err != nil {
		return nil, err
	}
	start := time.Now()
	t.cluster.processes[leader].kill()
	t.cluster.processes[leader] = nil
	var running sync.WaitGroup
	took, errs := make([]time.Duration, len(senders)), make([]error, len(senders))
	for i, s := range senders {
		running.Go(func() {
			s.send(ctx, nil)
			errs[i] = s.flush(ctx)
			took[i] = time.Since(start)
		})
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return took, retry(ctx, func() error {
		stored, err := t.cluster.countRecords(ctx, t.topic)
		if want := 2 * len(senders); err == nil && stored != want {
			err = fmt.Errorf("%d records were acknowledged, but the topic has %d", want, stored)
		}
		return err
	})
}
