// Package scaling measures what more nodes and replica moves cost, on real processes. All nodes share one machine, so it compares the
// cost per node under the same load, not throughput.
package scaling

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/bench"
	"github.com/whippetmq/whippet/test/cluster/harness"
	"github.com/whippetmq/whippet/wire"
)

var turn = flag.Duration("turn", 5*time.Second, "length of one measurement; the amount of data to move follows it")

const (
	streamName, topicName = "bench", "events"
	partitions            = 24
	rounds                = 3
	producers             = 6
	batch, messageSize    = 100, 100
	sendsPerSecond        = 1000
	waitLimit             = 3 * time.Minute
)

var stream, topic = wire.Name(streamName), wire.Name(topicName)

func TestMain(m *testing.M) { harness.Main(m) }

// BenchmarkScaling grows one of two clusters from three nodes to six, and then loads both in turns. It prints medians of the rounds.
func BenchmarkScaling(b *testing.B) {
	three, six := startCluster(b), startCluster(b)
	moved := six.grow()
	three.balancePrimaries(3)
	six.balancePrimaries(6)
	three.measure(*turn / 5) // connections and buffers
	six.measure(*turn / 5)

	// Simultaneous sends share system calls and wake-ups, and more so on fewer nodes. Evenly spaced ones do not.
	var written, latency []float64
	busiest, total := map[bool][]float64{}, map[bool][]float64{}
	for range rounds {
		for _, staggered := range []bool{true, false} {
			three.staggered, six.staggered = staggered, staggered
			small, large := three.measure(*turn), six.measure(*turn)
			written = append(written, large.mostWritten/small.mostWritten)
			busiest[staggered] = append(busiest[staggered], large.mostCPU/small.mostCPU)
			total[staggered] = append(total[staggered], large.totalCPU/small.totalCPU)
		}
	}
	failed, moves := 0, 0
	for range rounds {
		quiet := six.measure(*turn)
		stop := six.keepMoving()
		moving := six.measure(*turn)
		moves += stop()
		latency, failed = append(latency, moving.P99.Seconds()/quiet.P99.Seconds()), failed+moving.Sends-moving.Acknowledged
	}

	row := func(what string, value float64, target string) {
		fmt.Printf("%-62s %6.2f   target %s\n", what, value, target)
	}
	row("Busiest node of six ÷ of three: bytes written", median(written), "≤ 0.55")
	row("Busiest node of six ÷ of three: CPU", median(busiest[false]), "≤ 0.65")
	row("  with evenly spaced sends", median(busiest[true]), "≤ 0.65")
	row("Total CPU per message, six nodes ÷ three", median(total[false]), "≤ 1.25")
	row("  with evenly spaced sends", median(total[true]), "≤ 1.25")
	row(fmt.Sprintf("Client errors during %d moves", moves), float64(failed), "0")
	row("Produce p99 during a move ÷ without", median(latency), "≤ 2")
	row("Data moved from three nodes to six ÷ the minimum", moved, "≤ 1.1")
	b.ReportMetric(0, "ns/op")
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

type cluster struct {
	*harness.Cluster

	b         *testing.B
	clients   []*client.Client
	staggered bool
}

// startCluster starts three nodes with a topic of the default replication factor, and fills it with 2 MB per partition and second of turn.
func startCluster(b *testing.B) *cluster {
	options := harness.Options{
		Nodes: 3, Spares: 3, HTTP: true, Spread: true, Rebalance: true,
		Set: map[string]string{"logging.level": `"info"`, "http.metrics.token": `"token-of-the-scaling-benchmark-0123456789"`},
	}
	c := &cluster{Cluster: harness.New(b, options), b: b}
	c.must(c.Topic(b.Context(), streamName, topicName, partitions))
	for i := range producers {
		cl, _ := c.Client(b, i%3)
		c.clients = append(c.clients, cl)
	}
	messages := slices.Repeat([]client.Message{{Payload: make([]byte, 1000)}}, 200)
	for i := range partitions * max(1, int(10*turn.Seconds())) {
		_, err := c.clients[0].Send(b.Context(), streamName, topicName, wire.PartitionID(uint32(i%partitions)), messages...)
		c.must(err)
	}
	return c
}

var movedBytes = regexp.MustCompile(`(?m)^whippet_moved_bytes_total\S* (\S+)$`)

// grow adds three nodes, and returns the bytes that were copied relative to the minimum, which is half of all replicas.
func (c *cluster) grow() float64 {
	var stored, moved float64
	for _, n := range c.Nodes()[:3] {
		c.must(filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".log") {
				return err
			}
			info, err := entry.Info()
			if err == nil {
				stored += float64(info.Size())
			}
			return err
		}))
	}
	for _, n := range c.Nodes()[3:] {
		c.must(n.Start())
	}
	c.await("balanced replicas", func(ctx context.Context) error { return c.Balanced(ctx, 6) })
	for _, n := range c.Nodes() {
		page, err := n.Get(c.b.Context(), "/metrics")
		c.must(err)
		match := movedBytes.FindStringSubmatch(page)
		if match == nil {
			c.b.Fatalf("%s does not report moved bytes", n.Name)
		}
		bytes, err := strconv.ParseFloat(match[1], 64)
		c.must(err)
		moved += bytes
	}
	return moved / (stored / 2)
}

// balancePrimaries moves the primaries to their preferred nodes, which the cluster does by itself only after a minute.
func (c *cluster) balancePrimaries(nodes int) {
	c.await("balanced primaries", func(ctx context.Context) error {
		led := make([]int, nodes)
		for id := range uint32(partitions) {
			p := harness.Partition{Stream: stream, Topic: topic, ID: id}
			g, err := c.Primary(ctx, p)
			if err == nil {
				err = c.Transfer(ctx, p, g.Preferred)
			}
			if err != nil {
				return err
			}
			led[g.Preferred]++
		}
		if slices.Max(led)-slices.Min(led) > 2 {
			return fmt.Errorf("the nodes lead %v partitions", led)
		}
		return c.Stable(ctx, nodes)
	})
}

// measurement is the cost of a load. Bytes and CPU seconds are per message.
type measurement struct {
	harness.Summary

	mostWritten, mostCPU, totalCPU float64
}

func (c *cluster) measure(d time.Duration) measurement {
	load := harness.Load{Stream: stream, Topic: topic, Batch: batch, Size: messageSize, Rate: sendsPerSecond, Staggered: c.staggered}
	for p := range uint32(partitions) {
		load.Partitions = append(load.Partitions, p)
	}
	checker, before := harness.NewChecker(), c.usage()
	running := load.Start(checker, c.clients...)
	<-time.After(d)
	running.MustStop(c.b)
	m := measurement{Summary: checker.Summarise(nil)}
	messages := float64(running.Acknowledged())
	for i, after := range c.usage() {
		cpu := (after.CPUSeconds - before[i].CPUSeconds) / messages
		m.mostWritten = max(m.mostWritten, float64(after.Written-before[i].Written)/messages)
		m.mostCPU, m.totalCPU = max(m.mostCPU, cpu), m.totalCPU+cpu
	}
	return m
}

func (c *cluster) usage() (all []bench.Usage) {
	for _, n := range c.Nodes() {
		if n.Running() {
			u, err := bench.ReadUsage(n.PID())
			c.must(err)
			all = append(all, u)
		}
	}
	return all
}

// keepMoving moves one replica after the other until stop is called, which returns their number.
func (c *cluster) keepMoving() (stop func() int) {
	ctx, cancel := context.WithCancel(c.b.Context())
	var wg sync.WaitGroup
	var moves int
	var err error
	wg.Go(func() {
		for ; ctx.Err() == nil && err == nil; moves++ {
			err = c.move(c.b.Context(), uint32(moves%partitions))
		}
	})
	return func() int {
		cancel()
		wg.Wait()
		c.must(err)
		return moves
	}
}

// move gives a replica of a partition to a node that has none, and waits for the end of the move.
func (c *cluster) move(ctx context.Context, partition uint32) error {
	placement, err := c.TopicPlacement(ctx, stream, topic)
	if err != nil {
		return err
	}
	holders := placement.Partitions[partition].Replicas
	others := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *harness.Node) bool { return slices.Contains(holders, n.Name) })
	from, to := holders[int(partition)%len(holders)], others[int(partition)%len(others)].Name
	if err := c.clients[0].MoveReplica(ctx, streamName, topicName, partition, from, to); err != nil {
		return err
	}
	return poll(ctx, "the end of a move", func(ctx context.Context) error {
		placement, err := c.TopicPlacement(ctx, stream, topic)
		if err == nil && slices.Contains(placement.Partitions[partition].Replicas, from) {
			return harness.ErrNotYet
		}
		return err
	})
}

// poll is slow enough not to disturb a measurement.
func poll(ctx context.Context, what string, condition func(context.Context) error) error {
	return harness.Until(ctx, waitLimit, what, func(ctx context.Context) error {
		<-time.After(50 * time.Millisecond)
		return condition(ctx)
	})
}

func (c *cluster) await(what string, condition func(context.Context) error) {
	c.b.Helper()
	c.must(poll(c.b.Context(), what, condition))
}

func (c *cluster) must(err error) {
	c.b.Helper()
	if err != nil {
		c.b.Fatal(err)
	}
}
