package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// load describes the work of a row. It is the same for all systems.
type load struct {
	values     [][]byte // payloads, sent in rotation
	size       int      // of a payload
	batch      int      // messages
	inFlight   int      // unacknowledged batches per producer
	producers  int
	partitions int
	durable    bool // the servers flush before they acknowledge
	consume    bool // the topic is filled with fill messages, and reading them is measured
	fill       int
}

// buffered is how many messages a client that forms its own batches may hold: those in flight, and as many again.
func (l load) buffered() int { return 2 * l.inFlight * l.batch }

// partitionsOf lists the partitions that a producer sends to in rotation. Only with too few partitions do producers share one.
func (l load) partitionsOf(producer int) (partitions []int) {
	for p := producer % l.partitions; p < l.partitions; p += l.producers {
		partitions = append(partitions, p)
	}
	return partitions
}

// system is a cluster and the client library that drives it.
type system interface {
	nodes() *servers
	start(ctx context.Context) error
	stop(graceful bool)
	// clients names the ways in which the library can produce a load. The best is compared.
	clients(l load) []string
	// newTopic creates a topic with a replica on every node.
	newTopic(ctx context.Context, l load) (topic, error)
}

type topic interface {
	newProducer(ctx context.Context, client string) (producer, error)
	// read connects a new consumer, calls begin, and reads the first messages of partition 0.
	read(ctx context.Context, messages int, begin func()) (tally, error)
	// count asks the servers how many messages the topic holds.
	count(ctx context.Context) (int, error)
	remove(ctx context.Context) error
}

// producer has its own connections.
type producer interface {
	// send sends one batch, and returns when the next may follow: with one batch in flight, after the acknowledgement.
	send(ctx context.Context, partition int, values [][]byte) error
	// flush returns nil when everything that was sent is acknowledged.
	flush(ctx context.Context) error
	// close may be called during send or flush, and makes them fail.
	close()
}

// firstError keeps the first error of concurrent operations.
type firstError struct{ first atomic.Pointer[error] }

func (f *firstError) set(err error) {
	if err != nil {
		f.first.CompareAndSwap(nil, new(err))
	}
}

func (f *firstError) get() error {
	if err := f.first.Load(); err != nil {
		return *err
	}
	return nil
}

// concurrently calls work n times at once, waits for all calls, and returns the first error.
func concurrently(n int, work func(i int) error) error {
	var (
		workers sync.WaitGroup
		failure firstError
	)
	for i := range n {
		workers.Go(func() { failure.set(work(i)) })
	}
	workers.Wait()
	return failure.get()
}

// session is a topic with its connected producers.
type session struct {
	load     load
	topic    topic
	workers  map[string][]*worker // by client
	verified int                  // messages
}

// worker is a producer and its position in the load.
type worker struct {
	producer   producer
	close      func()
	partitions []int
	first      int // index of its first payload
	batches    int // sent so far
	sent       tally
}

// sendWhile sends batches and then waits for their acknowledgements. It returns the microseconds that each send took.
func (w *worker) sendWhile(ctx context.Context, l load, more func(batches int) bool) (took []float64, err error) {
	defer context.AfterFunc(ctx, w.close)() // franz-go ignores the context of a record that is in flight
	for more(len(took)) {
		from := (w.first + w.batches*l.batch) % (len(l.values) - l.batch + 1)
		values := l.values[from : from+l.batch]
		for _, value := range values {
			w.sent.add(value)
		}
		start := time.Now()
		if err := w.producer.send(ctx, w.partitions[w.batches%len(w.partitions)], values); err != nil {
			return nil, err
		}
		took = append(took, each(time.Since(start), 1))
		w.batches++
	}
	return took, w.producer.flush(ctx)
}

// connect creates the producers of a client. Each sends a batch to each of its partitions, so that routes and connections exist. For a
// consumer's load they fill the topic.
func (s *session) connect(ctx context.Context, client string) error {
	l := s.load
	for i := range l.producers {
		p, err := s.topic.newProducer(ctx, client)
		if err != nil {
			return err
		}
		w := &worker{producer: p, close: sync.OnceFunc(p.close), partitions: l.partitionsOf(i), first: i * len(l.values) / l.producers}
		s.workers[client] = append(s.workers[client], w)
	}
	return concurrently(l.producers, func(i int) error {
		w := s.workers[client][i]
		_, err := w.sendWhile(ctx, l, func(batches int) bool { return batches < len(w.partitions) || batches*l.batch*l.producers < l.fill })
		return err
	})
}

// outcome is what a client did in one turn.
type outcome struct {
	messages  int
	elapsed   time.Duration
	cpu       time.Duration // of servers and clients
	latencies []float64     // of the sends, in microseconds
}

// produce sends for a duration, or until maxBytes are sent. The time includes the wait for the last acknowledgements.
func (s *session) produce(ctx context.Context, client string, d time.Duration, maxBytes int, cpu func() time.Duration) (outcome, error) {
	l := s.load
	took, maxBatches := make([][]float64, l.producers), maxBytes/(l.producers*l.batch*l.size)
	used, start := cpu(), time.Now()
	err := concurrently(l.producers, func(i int) (err error) {
		took[i], err = s.workers[client][i].sendWhile(ctx, l, func(n int) bool { return n == 0 || n < maxBatches && time.Since(start) < d })
		return err
	})
	o := outcome{elapsed: time.Since(start), cpu: cpu() - used, latencies: slices.Concat(took...)}
	o.messages = len(o.latencies) * l.batch
	return o, err
}

// consume reads the whole topic repeatedly for a duration, and checks each pass. Connecting is not counted.
func (s *session) consume(ctx context.Context, d time.Duration, cpu func() time.Duration) (o outcome, err error) {
	for sent := s.sent(); o.elapsed < d; o.messages += sent.records {
		var (
			used  time.Duration
			start time.Time
		)
		got, err := s.topic.read(ctx, sent.records, func() { used, start = cpu(), time.Now() })
		if err != nil {
			return o, err
		}
		if got != sent {
			return o, fmt.Errorf("sent %+v, but the consumer got %+v", sent, got)
		}
		o.elapsed += time.Since(start)
		o.cpu += cpu() - used
	}
	return o, nil
}

func (s *session) sent() (all tally) {
	for _, workers := range s.workers {
		for _, w := range workers {
			all.merge(w.sent)
		}
	}
	return all
}

// verify checks that the servers hold exactly as many messages as were acknowledged. Statistics may lag, so it retries for a tenth
// of the time until the deadline of ctx.
func (s *session) verify(ctx context.Context) error {
	acknowledged := s.sent().records
	deadline, _ := ctx.Deadline()
	patience, cancel := context.WithTimeout(ctx, time.Until(deadline)/10)
	defer cancel()
	return retry(patience, func() error {
		stored, err := s.topic.count(ctx)
		if err != nil {
			return err
		}
		if stored != acknowledged {
			return fmt.Errorf("%d messages were acknowledged, but the servers hold %d", acknowledged, stored)
		}
		s.verified = stored
		return nil
	})
}

// disconnect closes the producers of a client.
func (s *session) disconnect(client string) {
	for _, w := range s.workers[client] {
		w.close()
	}
}
