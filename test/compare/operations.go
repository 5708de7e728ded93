package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// operation is a workload of the operations comparison. Each of its workers repeats a step, and waits for its result.
type operation struct {
	name    string
	workers int
	pause   time.Duration // between two steps of a worker, on average
	most    int           // units of work after which a turn ends early; 0 = no limit
	prepare func(context.Context, *operationTurn) error
	connect func(ctx context.Context, t *operationTurn, worker int) (step, error)
}

// step returns how many units of work it has done.
type step func(context.Context) (int, error)

// operationTurn has a new topic, with a partition for each worker.
type operationTurn struct {
	operation
	*cluster

	topic   string
	created []string // further topics, which the turn deletes
}

var operations = []operation{
	{name: "send-moderate", workers: 8, pause: 10 * time.Millisecond, connect: connectSender},
	{name: "http-16", workers: 16, connect: connectHTTPSender},
	{name: "commit-1", workers: 1, connect: connectCommitter},
	{name: "commit-16", workers: 16, connect: connectCommitter},
	{name: "transaction-1", workers: 1, connect: connectTransactor},
	{name: "transaction-16", workers: 16, connect: connectTransactor},
	{name: "queue-single-16", workers: 16, most: 20_000, prepare: fillQueue, connect: queueWorkers(1)},
	{name: "queue-batches-4", workers: 4, most: 1_000_000, prepare: fillQueue, connect: queueWorkers(500)},
	{name: "create-topic", workers: 1, most: 300, connect: topicCreators(3)},
	{name: "10000-partitions", workers: 1, most: 10_000, connect: topicCreators(1000)},
}

// operationsRun compares what Whippet and Apache Kafka do besides bulk transfers.
type operationsRun struct {
	gatewayRun

	rows []operation
}

func runOperations(ctx context.Context, args []string) error {
	g := new(operationsRun)
	var names []string
	for _, row := range operations {
		names = append(names, row.name)
	}
	flags := flag.NewFlagSet("operations", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Kafka in single sends, commits, transactions, queues and the creation of topics.\n"+
		"It needs Linux, an idle machine, and java and mvn on the path.")
	only := flags.String("only", strings.Join(names[:len(names)-1], ","), "workloads, separated by commas; also 10000-partitions")
	err := g.parseCommon(flags, args)
	if err != nil {
		return err
	}
	selected, err := selectByTLS(*only, names, operations, func(operation) bool { return false })
	if err != nil {
		return err
	}
	g.rows = selected[false]
	g.adjust = func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Env = append(os.Environ(), "WHIPPET_HTTP_ENABLED=true")
		return cmd
	}
	return g.compareSizes(ctx, g.compare)
}

func (g *operationsRun) compare(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
	for _, row := range g.rows {
		for _, c := range clusters {
			g.warm(ctx, c, row)
		}
		rate, cpu, p50, p99 := samples{}, samples{}, samples{}, samples{}
		inTurns(ctx, g.rounds, clusters, func(c *cluster) bool {
			result, ok := g.runTurn(ctx, c, row)
			if ok {
				rate.add(c, float64(result.records)/result.length.Seconds())
				cpu.add(c, each(result.used.cpu, result.records))
				p50.add(c, result.latency(0.5))
				p99.add(c, result.latency(0.99))
			}
			return ok
		})
		g.addRow(ctx, nodes, row.name, metric{Name: "Rate", Unit: "/s"}, rate)
		g.addRow(ctx, nodes, row.name, metric{Name: "Server CPU for each", Unit: "µs"}, cpu)
		g.addRow(ctx, nodes, row.name, metric{Name: "p50 of a step", Unit: "ms"}, p50)
		g.addRow(ctx, nodes, row.name, metric{Name: "p99 of a step", Unit: "ms"}, p99)
	}
}

// warm repeats a row on Kafka for the warm-up time. Whippet runs it once.
func (g *operationsRun) warm(ctx context.Context, c *cluster, row operation) {
	end := time.Now().Add(g.warmUp * time.Duration(len(c.addresses)))
	for again := g.warmUp > 0; again; {
		_, ok := g.runTurn(ctx, c, row)
		again = ok && c.name == "Kafka" && time.Now().Before(end)
	}
}

func (g *operationsRun) runTurn(ctx context.Context, c *cluster, row operation) (result ordinaryResult, ok bool) {
	err := c.withTopic(ctx, row.workers, g.timeout+g.duration, func(ctx context.Context, topic string) (err error) {
		t := &operationTurn{operation: row, cluster: c, topic: topic}
		result, err = t.measure(ctx, g.duration)
		if err == nil && len(t.created) > 0 {
			_, err = c.admin.DeleteTopics(ctx, t.created...)
		}
		return err
	})
	return result, g.succeeded(ctx, fmt.Sprintf("%s, %d nodes, %s", c.name, len(c.addresses), row.name), err)
}

// measure does not time the first step of a worker, which connects and finds its coordinator.
func (t *operationTurn) measure(ctx context.Context, length time.Duration) (result ordinaryResult, err error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	if t.prepare != nil {
		err = t.prepare(ctx, t)
	}
	if err != nil {
		return result, err
	}
	steps := make([]step, t.workers)
	err = concurrently(t.workers, func(i int) (err error) {
		steps[i], err = t.connect(ctx, t, i)
		if err != nil {
			return err
		}
		return retry(ctx, func() error { // Kafka may still be creating the coordinator
			_, err := steps[i](ctx)
			return err
		})
	})
	if err != nil {
		return result, fmt.Errorf("first step: %w", err)
	}
	var done atomic.Int64
	latencies := make([][]time.Duration, t.workers)
	before, start := readCounters(t.processes), time.Now()
	err = concurrently(t.workers, func(i int) error {
		for time.Since(start) < length && (t.most == 0 || done.Load() < int64(t.most)) {
			began := time.Now()
			units, err := steps[i](ctx)
			if err != nil {
				return err
			}
			latencies[i] = append(latencies[i], time.Since(began))
			done.Add(int64(units))
			time.Sleep(time.Duration(rand.ExpFloat64() * float64(t.pause)))
		}
		return nil
	})
	result = ordinaryResult{records: int(done.Load()), length: time.Since(start), latencies: slices.Concat(latencies...)}
	result.used = readCounters(t.processes).since(before)
	slices.Sort(result.latencies)
	return result, err
}
