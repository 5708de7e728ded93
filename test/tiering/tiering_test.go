package tiering

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/cluster/harness"
	"github.com/whippetmq/whippet/test/speed"
	"github.com/whippetmq/whippet/wire"
)

var (
	megabytes = flag.Int("megabytes", 800, "size of the offloaded partition; all other sizes follow it")
	window    = flag.Duration("window", 3*time.Second, "how long each latency is sampled")
)

// protocol is a kind of consumer.
type protocol struct {
	name string
	// consume yields the offsets of the messages of the first topic. The others are hanging, and read on the same connection.
	consume func(n *node, topics ...string) iter.Seq[uint64]
}

var protocols = []protocol{{"Iggy", consumeIggy}, {"Kafka", consumeKafka}}

func consumeIggy(n *node, topics ...string) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, other := range topics[1:] {
			defer n.inBackground(func(ctx context.Context) { _ = poll(ctx, n.Client, other, 0, 0, 1, math.Inf(1)) })() // it never succeeds
		}
		for m, err := range n.Consumer(stream, topics[0], "").Messages(n.b.Context()) {
			if n.must(err); !yield(m.Offset) {
				return
			}
		}
	}
}

func consumeKafka(n *node, topics ...string) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		var names []string
		for _, topic := range topics {
			names = append(names, stream+"."+topic)
		}
		c, err := kgo.NewClient(kgo.SeedBrokers(n.bound.Kafka), kgo.ConsumeTopics(names...))
		n.must(err)
		defer c.Close()
		for {
			fetches := c.PollFetches(n.b.Context())
			n.must(fetches.Err())
			for r := range fetches.RecordsAll() {
				if !yield(uint64(r.Offset)) {
					return
				}
			}
		}
	}
}

// poll reads a range of offsets at a rate in bytes per second.
func poll(ctx context.Context, c *client.Client, topic string, partition uint32, from, to uint64, rate float64) error {
	for pace := (pacer{time.Now(), rate}); from < to; {
		p, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: topic, Partition: partition, Strategy: wire.FromOffset(from)})
		if err != nil {
			return err
		}
		if p.Count == 0 || wire.Batch(p.Records).FirstOffset() != from {
			return fmt.Errorf("partition %d has skipped offset %d", partition, from)
		}
		from += uint64(p.Count)
		pace.wait(int(p.Count) * messageSize)
		p.Release()
	}
	return nil
}

// inBackground runs work until the returned function is called.
func (d driver) inBackground(work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(d.b.Context())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// BenchmarkColdReads reads one offloaded partition, alone and beside a consumer of recent messages.
func BenchmarkColdReads(b *testing.B) {
	n := startNode(b)
	n.createTopic("cold", client.TopicConfig{})
	n.configure("cold", "segment.bytes", strconv.Itoa(128<<20))
	half := n.fill("cold", 0, *megabytes*1e6/2)
	middle := time.Now()
	count := half + n.fill("cold", 0, *megabytes*1e6/2)
	n.restart() // flushes the log
	for _, p := range protocols {
		fmt.Printf("%-5s tail p99 beside readers of local segments: %d µs\n", p.name, n.tailLatencyBesideReaders(p, count).Microseconds())
	}
	n.configure("cold", "remote.storage.enable", "true")
	n.offloadAll("cold")

	began := time.Now()
	found, err := n.Poll(b.Context(), client.PollRequest{
		Stream: stream, Topic: "cold", Strategy: wire.FromTimestamp(uint64(middle.UnixMicro())), Count: 1,
	})
	n.must(err)
	fmt.Printf("time search: offset %d of %d after %d ms\n", wire.Batch(found.Records).FirstOffset(), count, time.Since(began).Milliseconds())
	if time.Since(began) > 250*time.Millisecond {
		speed.Missed(b, "the time search took more than 250 ms")
	}
	for _, p := range protocols {
		n.measureColdReader(p, count)
	}
	for _, p := range protocols {
		n.measureTail(p, count)
	}
}

func (n *node) measureColdReader(p protocol, count uint64) {
	n.restart()
	began, next := time.Now(), uint64(0)
	var first time.Duration
	for offset := range p.consume(n, "cold") {
		if offset != next {
			n.b.Fatalf("%s: offset %d instead of %d", p.name, offset, next)
		}
		if next++; next == 1 {
			first = time.Since(began)
		} else if next == count {
			break
		}
	}
	rate := float64(count*messageSize) / 1e6 / time.Since(began).Seconds()
	fmt.Printf("%-5s cold reader: first message after %d ms, %.0f MB/s, %.1f CPU seconds per GB on the node\n",
		p.name, first.Milliseconds(), rate, n.metric(n.metricsPage(), "process_cpu_seconds_total")/float64(count*messageSize)*1e9)
	if first > 250*time.Millisecond || rate < 150 {
		speed.Missed(n.b, "%s: want the first message within 250 ms, and 150 MB/s", p.name)
	}
}

// tailLatencyBesideReaders is tailLatency while other consumers read the topic "cold" at 100 MB/s.
func (n *node) tailLatencyBesideReaders(p protocol, count uint64) time.Duration {
	const readers, rate = 4, 100e6
	neighbour := n.connect()
	defer neighbour.Close()
	for i := range uint64(readers) {
		defer n.inBackground(func(ctx context.Context) {
			if err := poll(ctx, neighbour, "cold", 0, i*count/readers, (i+1)*count/readers, rate/readers); ctx.Err() == nil {
				n.b.Errorf("a cold reader ended early (%v): raise -megabytes or lower -window", err)
			}
		})()
	}
	time.Sleep(*window / 2) // until the node's heap has stopped growing
	return n.tailLatency(p)
}

func (n *node) measureTail(p protocol, count uint64) {
	n.restart()
	usual, beside := n.tailLatency(p), n.tailLatencyBesideReaders(p, count)
	n.restart(hangVariable + "=1")
	hanging := n.tailLatency(p, "cold")
	fmt.Printf("%-5s tail p99: %d µs alone, %d µs beside cold readers, %d µs with a hanging store\n",
		p.name, usual.Microseconds(), beside.Microseconds(), hanging.Microseconds())
	if max(beside, hanging) > usual*12/10+time.Millisecond {
		speed.Missed(n.b, "%s: want at most 1.2 times the usual p99 plus 1 ms", p.name)
	}
}

// tailLatency returns the p99 from the send of a message to its arrival at a waiting consumer, which also reads other topics.
func (n *node) tailLatency(p protocol, others ...string) time.Duration {
	topic := fmt.Sprint("tail", time.Now().UnixNano())
	n.createTopic(topic, client.TopicConfig{})
	var sentAt time.Time
	send := func() {
		sentAt = time.Now()
		_, err := n.Send(n.b.Context(), stream, topic, wire.PartitionID(0), client.Message{Payload: make([]byte, messageSize)})
		n.must(err)
	}
	send()
	var samples []time.Duration
	end := time.Now().Add(*window)
	for offset := range p.consume(n, append([]string{topic}, others...)...) {
		if offset > 0 { // the first includes the consumer's start
			if samples = append(samples, time.Since(sentAt)); time.Now().After(end) {
				break
			}
		}
		time.Sleep(time.Millisecond)
		send()
	}
	slices.Sort(samples)
	return samples[len(samples)*99/100]
}

// BenchmarkThousandReaders reads 1,000 offloaded partitions at once from a node that is sized for 1,000 MiB of memory.
func BenchmarkThousandReaders(b *testing.B) {
	const partitions, connections = 1000, 20
	n := startNode(b)
	n.createTopic("cold", client.TopicConfig{Partitions: partitions, Tiered: true})
	var count uint64
	for id := range uint32(partitions) {
		count = n.fill("cold", id, *megabytes*1e6/partitions)
	}
	n.offloadAll("cold")
	n.restart("GOMEMLIMIT=800MiB")
	clients := make([]*client.Client, connections)
	for i := range clients {
		clients[i] = n.connect()
		defer clients[i].Close()
	}
	var finished, timeouts atomic.Int32
	began := time.Now()
	for id := range uint32(partitions) {
		defer n.inBackground(func(ctx context.Context) {
			defer finished.Add(1)
			read := func() error { return poll(ctx, clients[id%connections], "cold", id, 0, count, math.Inf(1)) }
			err := read()
			for ; errors.Is(err, wire.ErrCannotReadMessage) && time.Since(began) < time.Minute; err = read() {
				timeouts.Add(1)
			}
			if err != nil {
				b.Error(err)
			}
		})()
	}
	var used, resident float64
	for ; finished.Load() < partitions; time.Sleep(100 * time.Millisecond) {
		page := n.metricsPage()
		used = max(used, n.metric(page, `whippet_memory_used_bytes{account="remote"}`))
		resident = max(resident, n.metric(page, "process_resident_memory_bytes"))
	}
	took, page := time.Since(began), n.metricsPage()
	limit := n.metric(page, `whippet_memory_limit_bytes{account="remote"}`)
	fmt.Printf("1,000 cold readers: %.0f MB/s, %.0f blocks loaded, %d polls timed out; account %.0f of %.0f MiB, process %.0f MiB\n",
		float64(partitions*count*messageSize)/1e6/took.Seconds(), n.metric(page, "whippet_tiered_cache_misses_total"), timeouts.Load(),
		used/(1<<20), limit/(1<<20), resident/(1<<20))
	if used > limit || resident > 1000<<20 {
		b.Error("the readers have exceeded the memory")
	}
}

// BenchmarkProduce compares one producer's throughput on a topic that is being uploaded with that on an untiered one, in turns.
func BenchmarkProduce(b *testing.B) {
	const rounds = 3
	n, rates := startNode(b), map[bool][]float64{}
	for round := range 2 * rounds {
		tiered, topic := round%2 == 1, fmt.Sprint("round", round)
		n.createTopic(topic, client.TopicConfig{Tiered: tiered})
		n.configure(topic, "segment.bytes", strconv.Itoa(*megabytes*1e6/20))
		began := time.Now()
		sent := n.fill(topic, 0, *megabytes*1e6/2)
		rates[tiered] = append(rates[tiered], float64(sent*messageSize)/1e6/time.Since(began).Seconds())
		n.must(n.DeleteTopic(b.Context(), stream, topic))
	}
	slices.Sort(rates[false])
	slices.Sort(rates[true])
	without, with := rates[false][rounds/2], rates[true][rounds/2]
	fmt.Printf("producer: %.0f MB/s untiered, %.0f MB/s during uploads: %.2f ×\n", without, with, with/without)
	if with < 0.9*without && runtime.NumCPU() > 2 { // the target assumes a spare core
		speed.Missed(b, "uploads cost more than a tenth of the throughput")
	}
}

// BenchmarkNewNode compares what a fourth node copies of a topic that is 95 % offloaded with what it copies of an untiered one.
func BenchmarkNewNode(b *testing.B) {
	without, with := copiedToNewNode(b, false), copiedToNewNode(b, true)
	fmt.Printf("new node: copied %.1f MB untiered, %.1f MB with 95 %% offloaded: %.3f ×\n", without/1e6, with/1e6, with/without)
	if with > without/10 {
		b.Error("the new node has copied more than a tenth")
	}
	b.ReportMetric(0, "ns/op")
}

func copiedToNewNode(b *testing.B, tiered bool) (bytes float64) {
	const partitions = 4
	cluster := harness.New(b, harness.Options{Nodes: 3, Spares: 1, HTTP: true, Spread: true, Rebalance: true, Set: map[string]string{
		"tiered.location": strconv.Quote(b.TempDir()), "http.metrics.token": strconv.Quote(metricsToken), "logging.level": `"info"`,
		"data_maintenance.messages.interval": `"1s"`,
	}})
	d := driver{b: b}
	d.Client, _ = cluster.Client(b, 0)
	d.createStream()
	d.createTopic("moved", client.TopicConfig{Partitions: partitions, Tiered: tiered})
	fill := func(percent int) {
		for id := range uint32(partitions) {
			d.fill("moved", id, *megabytes*1e6/5/partitions/100*percent)
		}
	}
	if fill(95); tiered {
		d.offloadAll("moved")
	}
	fill(5)
	d.must(cluster.Node(3).Start())
	harness.Eventually(b, 3*time.Minute, "balanced replicas", func(ctx context.Context) error { return cluster.Balanced(ctx, 4) })
	for _, n := range cluster.Nodes() {
		page, err := n.Get(b.Context(), "/metrics")
		d.must(err)
		bytes += d.metric(page, "whippet_moved_bytes_total")
	}
	return bytes
}
