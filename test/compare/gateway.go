package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"
)

// gatewayRun compares Whippet's Kafka gateway with Apache Kafka. A measurement that fails is reported, and the run continues.
type gatewayRun struct {
	program, profiles string
	kafka             *kafka // nil = Whippet only
	workloads         []*workload
	rounds, kills     int
	partitions        int
	megabytes         int
	duration, warmUp  time.Duration
	timeout           time.Duration
	rate              float64 // of the latency runs; 0 = half of Kafka's produce throughput

	report   report
	failures []error
}

func runGateway(ctx context.Context, args []string) (err error) {
	g := &gatewayRun{report: report{out: os.Stdout}}
	flags := flag.NewFlagSet("gateway", flag.ExitOnError)
	flags.StringVar(&g.program, "whippet", "", "the whippet program (default: built from the checkout)")
	bin := flags.String("bin", "", "directory that keeps Kafka's jars between runs (default: a temporary directory)")
	nodeList := flags.String("nodes", "1,3", "cluster sizes, separated by commas")
	only := flags.String("only", "100b,100b-zstd,1kb,1kb-zstd", "workloads, separated by commas; empty for none")
	withKafka := flags.Bool("kafka", true, "measure Kafka too")
	flags.IntVar(&g.rounds, "rounds", 3, "runs of each measurement, in turns")
	flags.IntVar(&g.kills, "kills", 3, "leaders to kill in each cluster of three or more nodes")
	flags.IntVar(&g.partitions, "partitions", 3, "partitions of a topic")
	flags.IntVar(&g.megabytes, "megabytes", 1000, "most data that one run produces; each node stores that much")
	flags.DurationVar(&g.duration, "duration", 1500*time.Millisecond, "length of a run")
	flags.DurationVar(&g.warmUp, "warm-up", 12*time.Second, "time per node under load before Kafka is measured, for its JIT compiler")
	flags.DurationVar(&g.timeout, "timeout", 90*time.Second, "limit of a start, a failover, and a run beyond its length")
	flags.Float64Var(&g.rate, "rate", 0, "records per second of the latency runs (default: half of Kafka's produce throughput)")
	flags.StringVar(&g.profiles, "profiles", "", "directory for CPU profiles of Whippet's nodes")
	flags.StringVar(&g.report.file, "json", "", "write the rows to this file")
	_ = flags.Parse(args) // it exits on an error
	if flags.NArg() > 0 || min(g.rounds, g.partitions, g.megabytes) < 1 || g.duration <= 0 || g.rate < 0 {
		return errors.New("gateway takes only flags, and -rounds, -partitions, -megabytes, -duration and -rate must be positive")
	}
	if runtime.GOOS != "linux" {
		return errors.New("gateway needs Linux, to measure the servers' CPU time and memory")
	}
	var sizes []int
	for field := range strings.SplitSeq(*nodeList, ",") {
		n, err := strconv.Atoi(field)
		if err != nil || n < 1 {
			return fmt.Errorf("-nodes: %q is not a positive number", field)
		}
		sizes = append(sizes, n)
	}
	if g.workloads, err = selectWorkloads(*only); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "whippet-compare-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if g.program == "" {
		g.program = filepath.Join(dir, "whippet")
		if err := build(ctx, filepath.Join("..", ".."), "./cmd/whippet", g.program); err != nil {
			return err
		}
	}
	if *withKafka {
		jars, err := filepath.Abs(cmp.Or(*bin, dir))
		if err != nil {
			return err
		}
		if g.kafka, err = newKafka(ctx, ".", jars, dir); err != nil {
			return err
		}
	}
	debug.SetGCPercent(400) // the client shares the machine with the servers
	for _, nodes := range sizes {
		g.compare(ctx, dir, nodes)
	}
	return errors.Join(append(g.failures, ctx.Err())...)
}

func selectWorkloads(names string) (selected []*workload, err error) {
	all := workloads()
	for _, name := range strings.FieldsFunc(names, func(r rune) bool { return r == ',' }) {
		i := slices.IndexFunc(all, func(w *workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-only: unknown workload %q (known: 100b, 100b-zstd, 1kb, 1kb-zstd)", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

// succeeded records an error.
func (g *gatewayRun) succeeded(ctx context.Context, what string, err error) bool {
	if err != nil && ctx.Err() == nil {
		g.failures = append(g.failures, fmt.Errorf("%s: %w", what, err))
		fmt.Fprintf(os.Stderr, "failed: %s: %v\n", what, err)
	}
	return err == nil
}

func (g *gatewayRun) addRow(ctx context.Context, nodes int, workload string, m metric, s samples) {
	if len(s) > 0 {
		g.succeeded(ctx, "write the report", g.report.add(nodes, workload, m, s))
	}
}

// compare starts one cluster of each system and runs all measurements on them.
func (g *gatewayRun) compare(ctx context.Context, parent string, nodes int) {
	configure := []func(dir string) (*cluster, error){
		func(dir string) (*cluster, error) { return newWhippetCluster(ctx, g.program, dir, g.profiles, nodes) },
	}
	if g.kafka != nil {
		configure = append(configure, func(dir string) (*cluster, error) { return newKafkaCluster(ctx, g.kafka, dir, nodes) })
	}
	var clusters []*cluster
	starts := samples{}
	for _, newCluster := range configure {
		dir, err := os.MkdirTemp(parent, "cluster-")
		if !g.succeeded(ctx, "create a directory", err) {
			continue
		}
		defer os.RemoveAll(dir) // a failure shows when the parent is removed
		c, err := newCluster(dir)
		if !g.succeeded(ctx, "configure a cluster", err) {
			continue
		}
		defer c.stop(g.profiles != "")
		if took, err := g.measureStart(ctx, c); g.succeeded(ctx, c.name, err) {
			clusters = append(clusters, c)
			starts.add(c, took.Seconds())
		} else {
			c.stop(false)
		}
	}
	g.addRow(ctx, nodes, "", metric{Name: "Start until the first acknowledged record", Unit: "s", Max: 0.05}, starts)
	for _, c := range clusters {
		g.warm(ctx, c)
	}
	for _, w := range g.workloads {
		rate := cmp.Or(g.rate, g.compareThroughput(ctx, clusters, nodes, w)/2)
		if rate > 0 {
			g.compareLatency(ctx, clusters, nodes, w, rate)
		}
	}
	peaks := samples{}
	for _, c := range clusters {
		if size, err := c.peakMemory(); g.succeeded(ctx, c.name, err) {
			peaks.add(c, float64(size)/1e6)
		}
	}
	g.addRow(ctx, nodes, "", metric{Name: "Peak resident memory, all nodes", Unit: "MB", Max: 0.2}, peaks)
	if nodes >= 3 {
		g.compareFailover(ctx, clusters, nodes)
	}
}

// measureStart returns the time from launching the nodes until a topic is created and its first record is acknowledged.
func (g *gatewayRun) measureStart(ctx context.Context, c *cluster) (took time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	start := time.Now()
	if err := c.start(ctx); err != nil {
		return 0, err
	}
	err = c.withTopic(ctx, 1, g.timeout, func(ctx context.Context, topic string) error {
		s, err := (&turn{workload: singleRecord(), cluster: c, topic: topic, partitions: 1}).newSender(ctx, retryEvery(10*time.Millisecond)...)
		if took = time.Since(start); err == nil {
			s.Close()
		}
		return err
	})
	return took, err
}

func singleRecord() *workload { return &workload{size: 2, values: [][]byte{[]byte("{}")}} }

// runTurn runs one measurement, and reports whether it succeeded.
func (g *gatewayRun) runTurn(ctx context.Context, c *cluster, w *workload, measure func(context.Context, *turn) error) bool {
	runtime.GC()
	err := c.withTopic(ctx, g.partitions, g.timeout+4*g.duration, func(ctx context.Context, topic string) error {
		return measure(ctx, &turn{w, c, topic, g.partitions, g.duration, g.megabytes * 1e6})
	})
	return g.succeeded(ctx, fmt.Sprintf("%s, %d nodes, %s", c.name, len(c.addresses), w.name), err)
}

// warm runs the workloads without recording them: on Kafka for the warm-up time, and on Whippet the first one once.
func (g *gatewayRun) warm(ctx context.Context, c *cluster) {
	if len(g.workloads) == 0 || g.warmUp <= 0 {
		return
	}
	end := time.Now()
	if c.name == "Kafka" {
		end = end.Add(g.warmUp * time.Duration(len(c.addresses)))
	}
	for i := 0; i == 0 || time.Now().Before(end); i++ {
		w, rate := g.workloads[i%len(g.workloads)], 0.0
		if !g.runTurn(ctx, c, w, func(ctx context.Context, t *turn) error {
			produced, _, err := t.measureThroughput(ctx)
			rate = produced.rate / 2
			return err
		}) || !g.runTurn(ctx, c, w, func(ctx context.Context, t *turn) error { // many small requests make the request path hot
			_, err := t.measureLatency(ctx, rate)
			return err
		}) {
			return
		}
	}
}

// inTurns measures each cluster once per round, in alternating order. A cluster that fails is left out of the remaining rounds.
func (g *gatewayRun) inTurns(ctx context.Context, clusters []*cluster, w *workload, measure func(context.Context, *turn) error) {
	order := slices.Clone(clusters)
	for range g.rounds {
		order = slices.DeleteFunc(order, func(c *cluster) bool { return ctx.Err() != nil || !g.runTurn(ctx, c, w, measure) })
		slices.Reverse(order)
	}
}

// compareThroughput returns Kafka's produce throughput, or 0 if it was not measured.
func (g *gatewayRun) compareThroughput(ctx context.Context, clusters []*cluster, nodes int, w *workload) float64 {
	type side struct{ rate, server, client samples }
	sides := []side{{samples{}, samples{}, samples{}}, {samples{}, samples{}, samples{}}}
	g.inTurns(ctx, clusters, w, func(ctx context.Context, t *turn) error {
		produced, consumed, err := t.measureThroughput(ctx)
		if err != nil {
			return err
		}
		for i, result := range []throughput{produced, consumed} {
			sides[i].rate.add(t.cluster, result.rate)
			sides[i].server.add(t.cluster, result.serverCPU)
			sides[i].client.add(t.cluster, result.clientCPU)
		}
		return nil
	})
	for i, name := range []string{"Produce", "Consume"} {
		g.addRow(ctx, nodes, w.name, metric{Name: name + ": throughput", Unit: "records/s", Min: 1.5}, sides[i].rate)
		g.addRow(ctx, nodes, w.name, metric{Name: name + ": server CPU per record", Unit: "µs", Max: 0.5}, sides[i].server)
		g.addRow(ctx, nodes, w.name, metric{Name: name + ": client CPU per record", Unit: "µs"}, sides[i].client)
	}
	if rates := sides[0].rate["Kafka"]; len(rates) > 0 {
		return median(rates)
	}
	return 0
}

func (g *gatewayRun) compareLatency(ctx context.Context, clusters []*cluster, nodes int, w *workload, rate float64) {
	p99 := samples{}
	g.inTurns(ctx, clusters, w, func(ctx context.Context, t *turn) error {
		latency, err := t.measureLatency(ctx, rate)
		if err == nil {
			p99.add(t.cluster, latency.Seconds()*1000)
		}
		return err
	})
	g.addRow(ctx, nodes, w.name, metric{Name: fmt.Sprintf("End-to-end p99 at %.0f records/s", rate), Unit: "ms", Max: 0.5}, p99)
}

func (g *gatewayRun) compareFailover(ctx context.Context, clusters []*cluster, nodes int) {
	byDefault, eager := samples{}, samples{}
	order := slices.Clone(clusters)
	for range g.kills {
		order = slices.DeleteFunc(order, func(c *cluster) bool {
			took, err := g.failOver(ctx, c)
			if err == nil {
				byDefault.add(c, took[0].Seconds())
				eager.add(c, took[1].Seconds())
				fmt.Fprintf(os.Stderr, "%s: writes resumed after %v\n", c.name, took)
			}
			return !g.succeeded(ctx, c.name+", failover", err)
		})
	}
	g.addRow(ctx, nodes, "", metric{Name: "Leader killed until writes resume, default client", Unit: "s", Max: 0.25}, byDefault)
	g.addRow(ctx, nodes, "", metric{Name: "Leader killed until writes resume, retries every 100 ms", Unit: "s", Max: 0.25}, eager)
}

// failOver restarts the node that the previous call killed, and kills a leader.
func (g *gatewayRun) failOver(ctx context.Context, c *cluster) ([]time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	topic, err := c.createTopic(ctx, 1)
	if err != nil {
		return nil, err
	}
	t := &turn{workload: singleRecord(), cluster: c, topic: topic, partitions: 1}
	return t.measureFailover(ctx, nil, retryEvery(100*time.Millisecond))
}
