package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// ordinaryRow is a workload of the ordinary comparison.
type ordinaryRow struct {
	name       string
	partitions int
	rate       int  // records per second, of all producers
	tls        bool // on all connections
	group      bool // the consumer is a member of a group, and commits its offsets
}

var ordinaryRows = []ordinaryRow{
	{name: "6", partitions: 6, rate: 2000},
	{name: "300", partitions: 300, rate: 2000},
	{name: "300-slow", partitions: 300, rate: 300},
	{name: "300-group-tls", partitions: 300, rate: 2000, tls: true, group: true},
	{name: "300-rare-group-tls", partitions: 300, rate: 50, tls: true, group: true},
}

// ordinaryRun compares what a few small keyed records at a time cost Whippet and Apache Kafka.
type ordinaryRun struct {
	gatewayRun

	rows      []ordinaryRow
	withFloor bool
}

func runOrdinary(ctx context.Context, args []string) error {
	g := new(ordinaryRun)
	var names []string
	for _, row := range ordinaryRows {
		names = append(names, row.name)
	}
	flags := flag.NewFlagSet("ordinary", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Kafka under small keyed records at a fixed rate.\n"+
		"It needs Linux, an idle machine, and java and mvn on the path.")
	only := flags.String("only", strings.Join(names, ","), "workloads, separated by commas")
	flags.BoolVar(&g.withFloor, "floor", true, "also measure processes that only pass the same messages (not in the rows with TLS)")
	if err := g.parseCommon(flags, args); err != nil {
		return err
	}
	byTLS, err := selectByTLS(*only, names, ordinaryRows, func(row ordinaryRow) bool { return row.tls })
	if err != nil {
		return err
	}
	return g.withSystems(ctx, func() error {
		for _, nodes := range g.sizes {
			for _, secure := range []bool{false, true} {
				g.tls = secure
				g.rows = byTLS[secure]
				if len(g.rows) > 0 {
					g.withClusters(ctx, nodes, g.compare)
				}
			}
		}
		return nil
	})
}

// ordinarySystem is a set of servers that is ready for a row.
type ordinarySystem struct {
	*servers

	connect connectFunc
}

func (g *ordinaryRun) compare(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
	for i, row := range g.rows {
		g.compareRow(ctx, clusters, nodes, row, i == 0)
	}
	g.comparePeakMemory(ctx, clusters, nodes)
}

// compareRow gives each cluster one topic for all rounds, because creating hundreds of partitions is slow. cold says that Kafka has had no
// load yet.
func (g *ordinaryRun) compareRow(ctx context.Context, clusters []*cluster, nodes int, row ordinaryRow, cold bool) {
	var systems []ordinarySystem
	for _, c := range clusters {
		before := c.diskUse()
		creating, cancel := context.WithTimeout(ctx, g.timeout)
		topic, err := c.createTopic(creating, row.partitions, nil)
		cancel()
		if g.succeeded(ctx, c.name+": create a topic", err) {
			defer c.removeTopic(ctx, topic, before)
			systems = append(systems, ordinarySystem{&c.servers, kafkaClientsOf(c, topic, row)})
		}
	}
	if g.withFloor && !row.tls {
		floor, err := startFloor(ctx, g.dir, nodes, row.partitions)
		defer floor.stop(false)
		if g.succeeded(ctx, "start the floor", err) {
			systems = append(systems, ordinarySystem{floor, floorClientsOf(floor.addresses, row)})
		}
	}
	systems = slices.DeleteFunc(systems, func(s ordinarySystem) bool { return !g.warm(ctx, s, row, cold) })

	results := make([]samples, len(ordinaryMetrics))
	for i := range results {
		results[i] = samples{}
	}
	inTurns(ctx, g.rounds, systems, func(s ordinarySystem) bool {
		awaitRest(ctx, clusters)
		result, ok := g.runTurn(ctx, s, row, g.duration)
		for i := 0; ok && i < len(results); i++ {
			results[i][s.name] = append(results[i][s.name], ordinaryMetrics[i].of(result))
		}
		return ok
	})
	for i, m := range ordinaryMetrics {
		g.addRow(ctx, nodes, row.name, m.metric, results[i])
	}
}

var ordinaryMetrics = []struct {
	metric

	of func(ordinaryResult) float64
}{
	{metric{Name: "Server CPU per record", Unit: "µs", Max: 0.55}, func(r ordinaryResult) float64 { return each(r.used.cpu, r.records) }},
	{metric{Name: "End-to-end p50", Unit: "ms"}, func(r ordinaryResult) float64 { return r.latency(0.5) }},
	{metric{Name: "End-to-end p99", Unit: "ms"}, func(r ordinaryResult) float64 { return r.latency(0.99) }},
	{metric{Name: "Context switches per record"}, func(r ordinaryResult) float64 { return r.perRecord(r.used.switches) }},
	{metric{Name: "Reads and writes per record"}, func(r ordinaryResult) float64 { return r.perRecord(r.used.transfers) }},
	{metric{Name: "TCP segments per record, whole machine"}, func(r ordinaryResult) float64 { return r.perRecord(r.used.segments) }},
	{metric{Name: "All cores busy", Unit: "%"}, ordinaryResult.busyPercent},
}

// warm runs a row without recording it: for a second, or on Kafka long enough for its JIT compilers. They count calls, so the
// slow rows run faster here.
func (g *ordinaryRun) warm(ctx context.Context, s ordinarySystem, row ordinaryRow, cold bool) bool {
	length := time.Second
	switch {
	case s.name == "Kafka" && cold:
		length = g.warmUp * time.Duration(len(s.addresses))
	case s.name == "Kafka":
		length = g.warmUp / 4
	}
	row.rate = max(row.rate, ordinaryRows[0].rate)
	_, ok := g.runTurn(ctx, s, row, max(length, time.Second))
	return ok
}

// awaitRest waits until Whippet has flushed the partitions that became idle, and for up to a minute until Kafka's JIT compilers have
// emptied their queues. Both would take the cores from the next turn, whose servers would then save CPU time by handling more at once.
func awaitRest(ctx context.Context, clusters []*cluster) {
	const untilFlushed, interval = 2500 * time.Millisecond, 500 * time.Millisecond
	_ = pause(ctx, untilFlushed) // the loop ends with ctx too
	var processes []*process
	for _, c := range clusters {
		processes = append(processes, c.processes...)
	}
	for range time.Minute / interval {
		before := compilerCPU(processes)
		if pause(ctx, interval) != nil || compilerCPU(processes)-before < interval/10 {
			return
		}
	}
}

func (g *ordinaryRun) runTurn(ctx context.Context, s ordinarySystem, row ordinaryRow, length time.Duration) (ordinaryResult, bool) {
	limited, cancel := context.WithTimeout(ctx, g.timeout+length)
	defer cancel()
	result, err := runOrdinaryTurn(limited, s, row.rate, length)
	if err == nil {
		fmt.Fprintf(os.Stderr, "%s, %s: %.0f µs per record, and %.0f µs of JIT compilation; p50 %.1f ms, p99 %.1f ms\n", s.name, row.name,
			each(result.used.cpu, result.records), each(result.used.compiling, result.records), result.latency(0.5), result.latency(0.99))
	}
	return result, g.succeeded(ctx, fmt.Sprintf("%s, %d nodes, %s", s.name, len(s.addresses), row.name), err)
}
