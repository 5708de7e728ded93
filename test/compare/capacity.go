package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const capacityPartitions = 6

// capacityRow is a workload of the capacity comparison.
type capacityRow struct {
	name          string
	records, size int // of a batch, and of each value
	partitions    int // 0 = capacityPartitions
	inFlight      int // requests of each producer
	groups        int // that read at the tail; 0 = one reads the backlog afterwards
	tls           bool

	produce, consume float64 // the targets on one node, relative to Kafka
}

func (r capacityRow) width() int { return cmp.Or(r.partitions, capacityPartitions) }

var capacityRows = []capacityRow{
	{name: "16x1kb", records: 16, size: 1000, inFlight: 5, produce: 1.5, consume: 0.7},
	{name: "150x100b", records: 150, size: 100, inFlight: 5, produce: 1.5, consume: 0.7},
	{name: "250x1kb", records: 250, size: 1000, inFlight: 5, produce: 1.2, consume: 0.7},
	{name: "1x100b", records: 1, size: 100, inFlight: 5, produce: 2, consume: 0.5},
	{name: "1x1kb-synchronous", records: 1, size: 1000, inFlight: 1, produce: 2, consume: 0.5},
	{name: "16x1kb-24-partitions", records: 16, size: 1000, partitions: 24, inFlight: 5},
	{name: "five-groups", records: 16, size: 1000, inFlight: 5, groups: 5, produce: 1.5},
	{name: "16x1kb-tls", records: 16, size: 1000, inFlight: 5, tls: true, produce: 1.5, consume: 1.5},
	{name: "five-groups-tls", records: 16, size: 1000, inFlight: 5, groups: 5, tls: true, produce: 1.5},
}

// capacityRun compares what Whippet and Apache Kafka can do on one core, under a client that is light enough not to limit them.
type capacityRun struct {
	gatewayRun

	rows  []capacityRow
	cores cores
}

func runCapacity(ctx context.Context, args []string) (err error) {
	g := new(capacityRun)
	var names []string
	for _, row := range capacityRows {
		names = append(names, row.name)
	}
	flags := flag.NewFlagSet("capacity", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Kafka on one core, under requests that are encoded in advance.\n"+
		"It needs Linux, two idle cores, and java, mvn and taskset on the path.")
	only := flags.String("only", strings.Join(names, ","), "workloads, separated by commas")
	if err := g.parseCommon(flags, args); err != nil {
		return err
	}
	byTLS, err := selectByTLS(*only, names, capacityRows, func(row capacityRow) bool { return row.tls })
	if err != nil {
		return err
	}
	if g.cores, err = chooseCores(); err != nil {
		return err
	}
	g.adjust = g.cores.confineServer
	return g.withSystems(ctx, func() error {
		if err := g.cores.confineClient(ctx); err != nil {
			return err
		}
		for _, nodes := range g.sizes {
			for _, g.tls = range []bool{false, true} {
				if g.rows = byTLS[g.tls]; len(g.rows) > 0 {
					g.withClusters(ctx, nodes, g.compare)
				}
			}
		}
		return nil
	})
}

func (g *capacityRun) compare(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
	for _, c := range clusters {
		for thread := range compilerThreads(c.processes) { // so that Kafka's core only serves requests
			g.succeeded(ctx, "move a JIT compiler", g.cores.moveToClient(ctx, thread))
		}
	}
	for _, row := range g.rows {
		for _, c := range clusters {
			g.warm(ctx, c, row)
		}
		g.compareRow(ctx, clusters, nodes, row)
	}
	g.comparePeakMemory(ctx, clusters, nodes)
}

const maxExtraWarmUp = 5 * time.Minute

// warm repeats a workload on Kafka for the warm-up time, and then until its JIT compilers rest and its rates are steady. Whippet runs it
// once.
func (g *capacityRun) warm(ctx context.Context, c *cluster, row capacityRow) {
	var first, last []float64 // the rates of the phases
	least := g.warmUp * time.Duration(len(c.addresses))
	for start := time.Now(); g.warmUp > 0; {
		used, compiled := c.cpu(), compilerCPU(c.processes)
		phases, ok := g.runRow(ctx, c, row)
		if !ok || c.name != "Kafka" {
			return
		}
		resting := compilerCPU(c.processes)-compiled < (c.cpu()-used)/10
		first, last = append(first, phases[0].rate), append(last, phases[len(phases)-1].rate)
		if time.Since(start) >= least && resting && steady(first) && steady(last) {
			fmt.Fprintf(os.Stderr, "Kafka, %s: steady after %.0f s, at %.1f MB/s\n", row.name, time.Since(start).Seconds(), first)
			return
		}
		if time.Since(start) >= least+maxExtraWarmUp {
			fmt.Fprintf(os.Stderr, "Warning: Kafka, %s: not steady at %.1f MB/s, which favours Whippet; raise -warm-up\n", row.name, first)
			return
		}
	}
}

// steady reports whether the last three rates are at most 5 % above the best one before them.
func steady(rates []float64) bool {
	n := len(rates) - 3
	return n > 0 && slices.Max(rates[n:]) <= 1.05*slices.Max(rates[:n])
}

// phase is the measurement of producing or consuming.
type phase struct {
	rate                   float64 // MB of values per second
	flushedRate            float64 // including the time until they are on the disk
	cpu                    float64 // of the servers without JIT compilation, in milliseconds per MB
	serverCore, clientCore float64 // percent busy
}

func (g *capacityRun) compareRow(ctx context.Context, clusters []*cluster, nodes int, row capacityRow) {
	type side struct{ rate, flushedRate, cpu, serverCore, clientCore samples }
	sides := []side{{samples{}, samples{}, samples{}, samples{}, samples{}}, {samples{}, samples{}, samples{}, samples{}, samples{}}}
	inTurns(ctx, g.rounds, clusters, func(c *cluster) bool {
		phases, ok := g.runRow(ctx, c, row)
		for i, p := range phases {
			sides[i].rate.add(c, p.rate)
			sides[i].flushedRate.add(c, p.flushedRate)
			sides[i].cpu.add(c, p.cpu)
			sides[i].serverCore.add(c, p.serverCore)
			sides[i].clientCore.add(c, p.clientCore)
		}
		return ok
	})
	var targets [2]float64
	if nodes == 1 {
		targets = [2]float64{row.produce, row.consume}
	}
	for i, name := range []string{"Produce", "Consume"} {
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": throughput", Unit: "MB/s", Min: targets[i]}, sides[i].rate)
		if i == 0 { // Whippet writes back during a run, and Kafka leaves that to the kernel, which starts after so short a run
			g.addRow(ctx, nodes, row.name, metric{Name: name + ": throughput until on disk", Unit: "MB/s"}, sides[i].flushedRate)
		}
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": server CPU per MB", Unit: "ms"}, sides[i].cpu)
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": servers' core busy", Unit: "%"}, sides[i].serverCore)
		g.addRow(ctx, nodes, row.name, metric{Name: name + ": client's core busy", Unit: "%"}, sides[i].clientCore)
	}
}

// runRow produces to a new topic, verifies it, and consumes it as a backlog if no group read the tail. It returns the phases, or none.
func (g *capacityRun) runRow(ctx context.Context, c *cluster, row capacityRow) (phases []phase, ok bool) {
	err := c.withTopic(ctx, row.width(), g.timeout+4*g.duration, func(ctx context.Context, topic string) error {
		ctx, disconnect := context.WithCancel(ctx)
		defer disconnect()
		load, err := connectLoad(ctx, c, topic, row)
		if err != nil {
			return err
		}
		if err := touchMemory(g.megabytes * 1e6); err != nil {
			return err
		}
		limit := math.Ceil(float64(g.megabytes) * 1e6 / float64(row.width()*row.records*row.size))
		produced, err := g.measure(c, func() (int64, error) { return load.produce(g.duration, int64(limit)) })
		if err != nil {
			return err
		}
		phases = append(phases, produced)
		if err := load.verify(); err != nil || row.groups > 0 {
			return err
		}
		if c.name != "Kafka" && row.records == 1 {
			if err := g.displaceTail(ctx, c); err != nil {
				return err
			}
		}
		consumed, err := g.measure(c, func() (int64, error) { return load.consume(g.duration) })
		phases = append(phases, consumed)
		return err
	})
	if !g.succeeded(ctx, fmt.Sprintf("%s, %d nodes, %s", c.name, len(c.addresses), row.name), err) {
		return nil, false
	}
	return phases, true
}

// displaceTail fills Whippet's tail cache with another topic, so that even a small backlog is read from its files.
func (g *capacityRun) displaceTail(ctx context.Context, c *cluster) error {
	return c.withTopic(ctx, capacityPartitions, g.timeout, func(ctx context.Context, topic string) error {
		load, err := connectLoad(ctx, c, topic, capacityRow{records: 250, size: 1000, inFlight: 1, groups: 1})
		if err == nil {
			_, err = load.produce(g.timeout, int64(40*len(c.addresses))) // 60 MB for each leader
		}
		return err
	})
}

// touchMemory writes to free memory and releases it. A hypervisor allocates a page at its first write, which can cost more than all that
// a broker does with it.
func touchMemory(size int) error {
	memory, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return err
	}
	for i := 0; i < size; i += os.Getpagesize() {
		memory[i] = 1
	}
	return syscall.Munmap(memory)
}

// measure times a phase, which returns the bytes of its values.
func (g *capacityRun) measure(c *cluster, run func() (int64, error)) (phase, error) {
	syscall.Sync() // so that no phase pays for the writeback of an earlier one
	before, err := g.cores.idle()
	if err != nil {
		return phase{}, err
	}
	used := func() time.Duration { return c.cpu() - compilerCPU(c.processes) }
	cpu, start := used(), time.Now()
	size, err := run()
	if err != nil {
		return phase{}, err
	}
	took, megabytes := time.Since(start).Seconds(), float64(size)/1e6
	after, err := g.cores.idle()
	busy := func(core int) float64 { return 100 * (1 - (after[core]-before[core]).Seconds()/took) }
	cpu = used() - cpu
	syscall.Sync()
	return phase{
		rate: megabytes / took, flushedRate: megabytes / time.Since(start).Seconds(), cpu: cpu.Seconds() * 1000 / megabytes,
		serverCore: busy(serverCore), clientCore: busy(clientCore),
	}, err
}
