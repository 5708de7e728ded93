package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"
)

const (
	productionNodes      = 3
	productionPartitions = 6
	productionRecordSize = 1000
)

// compileCiphersEarly shortens the warm-up of a JVM, which uses the processor's AES instructions only from fully compiled code.
var compileCiphersEarly = []string{
	"-XX:CompileCommand=quiet", "-XX:CompileCommand=CompileThresholdScaling,com.sun.crypto.provider.G*::*,0.02",
}

// scenario is what happens while the clients run at the fixed rate.
type scenario struct {
	name, title string
	measure     func(*testbed, context.Context) (*turnResult, error)
}

// The restart is last, because it discards Kafka's compiled code and leaves the leaders uneven.
var scenarios = []scenario{
	{"steady", "Steady", (*testbed).measureSteady},
	{"catch-up", "A consumer catches up", (*testbed).measureCatchUp},
	{"restart", "Rolling restart", (*testbed).measureRestart},
}

// productionRun compares the end-to-end latency of Whippet and Apache Kafka at a fixed rate. Only one cluster runs at a time.
type productionRun struct {
	run

	systems         []string
	scenarios       []scenario
	rate            float64
	slow            time.Duration
	chart, profiles string

	kafka    *kafka
	tail     javaTools // the producer and the two groups
	replayer javaTools // the consumer that catches up, whose garbage must not pause the others
	maxima   samples
	results  map[string]map[string]*turnResult // by the names of the scenario and the cluster
}

func runProduction(ctx context.Context, args []string) error {
	p := &productionRun{maxima: samples{}, results: map[string]map[string]*turnResult{}}
	if err := p.parse(args); err != nil {
		return err
	}
	return p.execute(ctx, func() (err error) {
		if p.kafka, err = newKafka(ctx, p.bin); err != nil {
			return err
		}
		if err := os.WriteFile(p.payloadFile(), bytes.Join(jsonEvents(productionRecordSize), []byte("\n")), 0o600); err != nil {
			return err
		}
		p.kafka.options = compileCiphersEarly
		for name, jvm := range map[string]*javaTools{"tail.log": &p.tail, "replayer.log": &p.replayer} {
			*jvm = javaTools{jars: p.kafka.jars, logFile: filepath.Join(p.dir, name), source: "Production.java", options: compileCiphersEarly}
			defer jvm.stop()
		}
		for _, system := range p.systems {
			if !p.succeeded(ctx, system, p.measureSystem(ctx, system)) && p.rate == 0 {
				break
			}
		}
		return p.report()
	})
}

func (p *productionRun) payloadFile() string { return filepath.Join(p.dir, "payloads") }

func (p *productionRun) parse(args []string) error {
	flags := flag.NewFlagSet("production", flag.ExitOnError)
	describeUsage(flags, "Compares the end-to-end latency of Whippet and Kafka on three nodes with TLS, at a fixed rate.\n"+
		"It needs Linux, an idle machine, and java and mvn on the path.")
	p.addProgramFlags(flags)
	p.addCachingFlag(flags)
	systems := flags.String("systems", "kafka,whippet", "systems, in the order of their runs")
	only := flags.String("only", "steady,catch-up,restart", "scenarios, separated by commas")
	flags.Float64Var(&p.rate, "rate", 0, "records per second (default: half of the first system's maximum)")
	flags.DurationVar(&p.duration, "duration", 12*time.Second, "length of a scenario, and least time from one node's restart to the next")
	flags.DurationVar(&p.warmUp, "warm-up", 100*time.Second, "time at full load for the JIT compilers; Whippet gets a tenth after Kafka")
	flags.IntVar(&p.megabytes, "megabytes", 200, "backlog of the consumer that catches up")
	flags.DurationVar(&p.slow, "slow", 0, "list the moments at which a record took longer than this")
	flags.StringVar(&p.chart, "chart", "", "draw the latency percentiles into this SVG file")
	flags.StringVar(&p.profiles, "profiles", "", "directory for CPU profiles of Whippet's nodes, since their last start")
	if err := flags.Parse(args); err != nil {
		return err
	}
	p.systems = splitList(*systems)
	names := splitList(*only)
	p.scenarios = slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !slices.Contains(names, s.name) })
	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case len(p.systems) == 0 || slices.ContainsFunc(p.systems, func(s string) bool { return s != "kafka" && s != "whippet" }):
		return fmt.Errorf("-systems: %q is not a list of kafka and whippet", *systems)
	case len(names) == 0 || len(names) != len(p.scenarios):
		return fmt.Errorf("-only: %q is not a list of steady, catch-up and restart", *only)
	case p.rate < 0 || p.megabytes < 1 || min(p.duration, p.timeout) <= 0:
		return errors.New("-rate, -megabytes, -duration and -timeout must be positive")
	case runtime.GOOS != "linux":
		return errors.New("production needs Linux, to measure the servers' CPU time and to empty the page cache")
	}
	return nil
}

// measureSystem runs all scenarios on a new cluster. The first maximum that it finds sets the rate.
func (p *productionRun) measureSystem(ctx context.Context, system string) error {
	warmUp := p.warmUp
	if system == "whippet" && p.tail.jvm != nil { // the clients are warm, and the servers compile nothing
		warmUp /= 10
	}
	d := &testbed{options: p}
	defer d.close(ctx)
	if err := d.open(ctx, system); err != nil {
		return err
	}
	maximum, err := d.measureMaximum(ctx, warmUp)
	if err != nil {
		return fmt.Errorf("full load: %w", err)
	}
	if p.maxima.add(d.cluster, maximum.Rate); p.rate == 0 {
		p.rate = maximum.Rate / 2
	}
	// Smaller requests and waiting fetches take other paths than the full load, which must be compiled too.
	if _, err := d.runFor(ctx, "warm-up at the rate", warmUp/5); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}
	for _, s := range p.scenarios {
		result, err := s.measure(d, ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if p.results[s.name] == nil {
			p.results[s.name] = map[string]*turnResult{}
		}
		p.results[s.name][d.name] = result
		result.listSlow(os.Stderr, p.slow)
	}
	return nil
}
