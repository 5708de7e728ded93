package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"time"
)

// gatewayRun compares Whippet's Kafka gateway with Apache Kafka.
type gatewayRun struct {
	run

	profiles   string
	before     string
	withKafka  bool
	kafka      *kafka // nil = Whippet only
	workloads  []*workload
	kills      int
	partitions int
	rate       float64 // of the latency runs; 0 = half of Kafka's produce throughput
	report     report

	tls    bool
	adjust func(*exec.Cmd) *exec.Cmd // changes how each server is started; may be nil
}

func runGateway(ctx context.Context, args []string) (err error) {
	g := new(gatewayRun)
	flags := flag.NewFlagSet("gateway", flag.ExitOnError)
	only := flags.String("only", "100b,100b-zstd,1kb,1kb-zstd", "workloads, separated by commas; empty for none")
	flags.IntVar(&g.kills, "kills", 3, "leaders to kill in each cluster of three or more nodes")
	flags.Float64Var(&g.rate, "rate", 0, "records per second of the latency runs (default: half of Kafka's produce throughput)")
	if err := g.parse(flags, args); err != nil {
		return err
	}
	if g.rate < 0 {
		return errors.New("-rate must be positive")
	}
	if g.workloads, err = selectWorkloads(*only); err != nil {
		return err
	}
	return g.compareSizes(ctx, g.compare)
}

// parse is parseCommon for the comparisons whose topics all have the same number of partitions.
func (g *gatewayRun) parse(flags *flag.FlagSet, args []string) error {
	flags.IntVar(&g.partitions, "partitions", 3, "partitions of a topic")
	if err := g.parseCommon(flags, args); err != nil {
		return err
	}
	if g.partitions < 1 {
		return errors.New("-partitions must be positive")
	}
	return nil
}

// parseCommon adds the flags of the comparisons that use Kafka's protocol, and reads the command line.
func (g *gatewayRun) parseCommon(flags *flag.FlagSet, args []string) error {
	flags.BoolVar(&g.withKafka, "kafka", true, "measure Kafka too")
	flags.StringVar(&g.before, "before", "", "another whippet program, which is measured in place of Kafka")
	flags.StringVar(&g.profiles, "profiles", "", "directory for CPU profiles of Whippet's nodes")
	g.addCachingFlag(flags)
	if err := g.run.parse(flags, args); err != nil {
		return err
	}
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%s needs Linux, to measure the servers' CPU time and memory", flags.Name())
	}
	return nil
}

// clusterComparison measures the running clusters of one size. starts has the seconds that each took to start.
type clusterComparison func(ctx context.Context, clusters []*cluster, nodes int, starts samples)

func (g *gatewayRun) compareSizes(ctx context.Context, compare clusterComparison) error {
	return g.withSystems(ctx, func() error {
		for _, nodes := range g.sizes {
			g.withClusters(ctx, nodes, compare)
		}
		return nil
	})
}

// withSystems installs the servers for the length of a run.
func (g *gatewayRun) withSystems(ctx context.Context, compare func() error) error {
	g.report = report{out: os.Stdout, file: g.jsonFile, builds: g.before != ""}
	return g.execute(ctx, func() (err error) {
		if g.withKafka && g.before == "" {
			if g.kafka, err = newKafka(ctx, g.bin); err != nil {
				return err
			}
			g.kafka.options = append([]string{keepCompilerThreads}, compileCiphersEarly...)
		}
		return compare()
	})
}

func selectWorkloads(names string) (selected []*workload, err error) {
	all := workloads()
	for _, name := range splitList(names) {
		i := slices.IndexFunc(all, func(w *workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-only: unknown workload %q (known: 100b, 100b-zstd, 1kb, 1kb-zstd)", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

func (g *gatewayRun) addRow(ctx context.Context, nodes int, workload string, m metric, s samples) {
	if len(s) > 0 {
		g.succeeded(ctx, "write the report", g.report.add(nodes, workload, m, s))
	}
}

// withClusters starts one cluster of each system for the length of a comparison.
func (g *gatewayRun) withClusters(ctx context.Context, nodes int, compare clusterComparison) {
	var secure security
	if g.tls {
		var err error
		if secure, err = newSecurity(g.dir); !g.succeeded(ctx, "create a certificate", err) {
			return
		}
	}
	configure := []func(dir string) (*cluster, error){
		func(dir string) (*cluster, error) {
			return newWhippetCluster(ctx, g.program, dir, g.profiles, nodes, secure.whippet, g.caching.whippetSettings("whippet"))
		},
	}
	if g.kafka != nil {
		configure = append(configure, func(dir string) (*cluster, error) {
			return newKafkaCluster(ctx, g.kafka, dir, nodes, secure.kafka, g.caching.kafkaSettings())
		})
	}
	if g.before != "" {
		configure = append(configure, func(dir string) (*cluster, error) {
			c, err := newWhippetCluster(ctx, g.before, dir, "", nodes, secure.whippet, g.caching.whippetSettings("before"))
			if err == nil {
				c.name = "Before"
			}
			return c, err
		})
	}
	var clusters []*cluster
	starts := samples{}
	for _, newCluster := range configure {
		dir, err := os.MkdirTemp(g.dir, "cluster-")
		if !g.succeeded(ctx, "create a directory", err) {
			continue
		}
		defer os.RemoveAll(dir) // a failure shows when the parent is removed
		c, err := newCluster(dir)
		if !g.succeeded(ctx, "configure a cluster", err) {
			continue
		}
		c.tls = secure.client
		if command := c.command; g.adjust != nil {
			c.command = func(node int) *exec.Cmd { return g.adjust(command(node)) }
		}
		defer c.stop(g.profiles != "")
		if took, err := g.measureStart(ctx, c); g.succeeded(ctx, c.name, err) {
			clusters = append(clusters, c)
			starts.add(c, took.Seconds())
		} else {
			c.stop(false)
		}
	}
	compare(ctx, clusters, nodes, starts)
}

func (g *gatewayRun) compare(ctx context.Context, clusters []*cluster, nodes int, starts samples) {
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
	g.comparePeakMemory(ctx, clusters, nodes)
	if nodes >= 3 {
		g.compareFailover(ctx, clusters, nodes)
	}
}

func (g *gatewayRun) comparePeakMemory(ctx context.Context, clusters []*cluster, nodes int) {
	peaks := samples{}
	for _, c := range clusters {
		if size, err := c.peakMemory(); g.succeeded(ctx, c.name, err) {
			peaks.add(c, float64(size)/1e6)
		}
	}
	g.addRow(ctx, nodes, "", metric{Name: "Peak resident memory, all nodes", Unit: "MB", Max: 0.2}, peaks)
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

func (g *gatewayRun) inTurns(ctx context.Context, clusters []*cluster, w *workload, measure func(context.Context, *turn) error) {
	inTurns(ctx, g.rounds, clusters, func(c *cluster) bool { return g.runTurn(ctx, c, w, measure) })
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
	topic, err := c.createTopic(ctx, 1, nil)
	if err != nil {
		return nil, err
	}
	t := &turn{workload: singleRecord(), cluster: c, topic: topic, partitions: 1}
	return t.measureFailover(ctx, nil, retryEvery(100*time.Millisecond))
}
