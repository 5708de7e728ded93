package main

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// toolRow is a workload of the tools comparison. Clients have their default settings, except for properties.
type toolRow struct {
	name       string
	size       int // of a record
	partitions int
	properties []string // of the Java producer
	librdkafka bool     // kcat in place of the Java tools
	consumed   bool     // a consumer is measured too

	replicatedRate float64 // the producer's target on several nodes, relative to Kafka; 0 = the usual one
}

var toolRows = []toolRow{
	{name: "100b", size: 100, partitions: 6, consumed: true},
	{name: "1kb", size: 1000, partitions: 6, consumed: true},
	{name: "1kb-lz4", size: 1000, partitions: 6, properties: []string{"compression.type=lz4"}},
	{name: "1kb-200-partitions", size: 1000, partitions: 200, consumed: true,
		properties: []string{"partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"}},
	{name: "1kb-large-batches", size: 1000, partitions: 6, properties: []string{"batch.size=262144"}, replicatedRate: 1.3},
	{name: "100b-unbatched", size: 100, partitions: 6, properties: []string{"batch.size=0"}},
	{name: "1kb-librdkafka", size: 1000, partitions: 6, librdkafka: true, consumed: true, replicatedRate: 1.3},
}

// toolTurn is one run of a tool.
type toolTurn struct {
	toolRow

	cluster  *cluster
	topic    string
	records  int
	payloads string // a file with a record on each line
}

func (t toolTurn) brokers() string { return strings.Join(t.cluster.addresses, ",") }

// toolsRun compares Whippet with Apache Kafka under the load of Kafka's own performance tools and of librdkafka.
type toolsRun struct {
	gatewayRun

	rows     []toolRow
	sparse   bool // the row of compareSparse is selected
	java     javaTools
	kcat     kcat
	clusters []*cluster
}

func runTools(ctx context.Context, args []string) error {
	g := new(toolsRun)
	var names []string
	for _, row := range toolRows {
		names = append(names, row.name)
	}
	names = append(names, sparseRow)
	flags := flag.NewFlagSet("tools", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Kafka under Kafka's ProducerPerformance and ConsumerPerformance, and under librdkafka.\n"+
		"It needs Linux, an idle machine, and java, mvn and kcat on the path.")
	only := flags.String("only", strings.Join(names, ","), "workloads, separated by commas")
	if err := g.parseCommon(flags, args); err != nil {
		return err
	}
	for _, name := range splitList(*only) {
		switch i := slices.Index(names, name); {
		case i < 0:
			return fmt.Errorf("-only: unknown workload %q (known: %s)", name, strings.Join(names, ", "))
		case name == sparseRow:
			g.sparse = true
		default:
			g.rows = append(g.rows, toolRows[i])
		}
	}
	defer g.java.stop()
	return g.compareSizes(ctx, g.compare)
}

func (g *toolsRun) payloadFile(size int) string {
	return filepath.Join(g.dir, fmt.Sprintf("payloads-%d", size))
}

// prepare installs the tools, which are needed also if Kafka is not measured, and writes their input.
func (g *toolsRun) prepare(ctx context.Context) error {
	k, err := newKafka(ctx, g.bin)
	if err != nil {
		return err
	}
	g.java.jars, g.java.logFile = k.jars, filepath.Join(g.dir, "tools.log")
	for _, size := range []int{100, 1000} {
		if err := os.WriteFile(g.payloadFile(size), append(bytes.Join(jsonEvents(size), []byte("\n")), '\n'), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (g *toolsRun) compare(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
	if g.clusters = clusters; !g.succeeded(ctx, "prepare the tools", g.prepare(ctx)) {
		return
	}
	for _, c := range clusters {
		g.warm(ctx, c)
	}
	for _, row := range g.rows {
		g.compareRow(ctx, nodes, row)
	}
	if len(g.rows) > 0 {
		g.comparePeakMemory(ctx, clusters, nodes)
	}
	if g.sparse {
		g.compareSparse(ctx, nodes)
	}
}

// warm runs the first workloads without recording them: on Kafka for the warm-up time, and on Whippet once.
func (g *toolsRun) warm(ctx context.Context, c *cluster) {
	end := time.Now()
	if c.name == "Kafka" {
		end = end.Add(g.warmUp * time.Duration(len(c.addresses)))
	}
	for i := 0; g.warmUp > 0 && (i == 0 || time.Now().Before(end)); i++ {
		if _, ok := g.runRow(ctx, c, toolRows[i%2], 300_000); !ok {
			return
		}
	}
}

// toolResult is the measurement of a producer or a consumer.
type toolResult struct {
	cost

	rate float64 // records per second, as the tool reports it
}

// calibrate returns how many records the fastest cluster takes in about the length of a run. These runs also warm up the row's code.
func (g *toolsRun) calibrate(ctx context.Context, row toolRow) int {
	trial, fastest := 100_000, 0.0
	if slices.Contains(row.properties, "batch.size=0") {
		trial = 5000
	}
	for _, c := range g.clusters {
		if results, ok := g.runRow(ctx, c, row, trial); ok {
			fastest = max(fastest, results[0].rate)
		}
	}
	return min(max(trial, int(fastest*g.duration.Seconds())), g.megabytes*1e6/row.size)
}

func (g *toolsRun) compareRow(ctx context.Context, nodes int, row toolRow) {
	type side struct{ rate, server, machine samples }
	sides := []side{{samples{}, samples{}, samples{}}, {samples{}, samples{}, samples{}}}
	records := g.calibrate(ctx, row)
	inTurns(ctx, g.rounds, g.clusters, func(c *cluster) bool {
		results, ok := g.runRow(ctx, c, row, records)
		for i, result := range results {
			sides[i].rate.add(c, result.rate)
			sides[i].server.add(c, result.server)
			sides[i].machine.add(c, result.machine)
		}
		return ok
	})
	minRate, maxCPU := [2]float64{1, 1}, 0.5
	if nodes > 1 {
		minRate[0], maxCPU = cmp.Or(row.replicatedRate, 2), 0.3
	}
	for i, name := range []string{"Produce", "Consume"} {
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": throughput", Unit: "records/s", Min: minRate[i]}, sides[i].rate)
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": server CPU per record", Unit: "µs", Max: maxCPU}, sides[i].server)
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": machine CPU per record", Unit: "µs"}, sides[i].machine)
	}
}

// runRow produces to a new topic, and consumes it if the row asks for that. It returns the results in that order, or none.
func (g *toolsRun) runRow(ctx context.Context, c *cluster, row toolRow, records int) (results []toolResult, ok bool) {
	tools := []func(context.Context, toolTurn) (float64, error){g.java.produce, g.java.consume}
	if row.librdkafka {
		tools[0], tools[1] = g.kcat.produce, g.kcat.consume
	}
	if !row.consumed {
		tools = tools[:1]
	}
	err := c.withTopic(ctx, row.partitions, g.timeout+4*g.duration, func(ctx context.Context, topic string) error {
		syscall.Sync()
		for _, tool := range tools {
			result, err := g.measure(ctx, toolTurn{row, c, topic, records, g.payloadFile(row.size)}, tool)
			if err != nil {
				return err
			}
			results = append(results, result)
		}
		return retry(ctx, func() error { // the producer has its acknowledgements before every broker knows the end offsets
			stored, err := c.countRecords(ctx, topic)
			if err == nil && stored != records {
				err = fmt.Errorf("the topic has %d records, and %d were acknowledged", stored, records)
			}
			return err
		})
	})
	if !g.succeeded(ctx, fmt.Sprintf("%s, %d nodes, %s", c.name, len(c.addresses), row.name), err) {
		return nil, false
	}
	return results, true
}

// measure runs a tool. The cost includes writing back all that it produced, whether a server or the kernel starts that.
func (g *toolsRun) measure(ctx context.Context, t toolTurn, tool func(context.Context, toolTurn) (float64, error)) (toolResult, error) {
	start, err := g.readUsage(t.cluster)
	if err != nil {
		return toolResult{}, err
	}
	rate, err := tool(ctx, t)
	if err != nil {
		return toolResult{}, err
	}
	syscall.Sync()
	end, err := g.readUsage(t.cluster)
	return toolResult{end.since(start, t.records), rate}, err
}
