package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	mirrorParts = "copy,lag,forward,promote,memory"
	lagRate     = 10e6 // bytes per second
)

// mirrorRun compares a mirror with MirrorMaker 2. Both copy from the same Kafka broker into the same Whippet cluster.
type mirrorRun struct {
	gatewayRun

	parts          []string
	promoted, hung int // numbers of partitions
	hang           time.Duration
}

func runMirror(ctx context.Context, args []string) (err error) {
	g := new(mirrorRun)
	flags := flag.NewFlagSet("mirror", flag.ExitOnError)
	only := flags.String("only", mirrorParts, "parts, separated by commas")
	flags.StringVar(&g.profiles, "profiles", "", "directory for CPU profiles of Whippet's nodes")
	flags.IntVar(&g.partitions, "partitions", 3, "partitions of a topic")
	flags.IntVar(&g.promoted, "promote-partitions", maxTopicPartitions, "partitions that are promoted")
	flags.IntVar(&g.hung, "memory-partitions", 10_000, "partitions of the source that hangs")
	flags.DurationVar(&g.hang, "hang", 30*time.Second, "how long that source hangs")
	if err := g.run.parse(flags, args); err != nil {
		return err
	}
	if runtime.GOOS != "linux" {
		return errors.New("mirror needs Linux, to measure the servers' CPU time and memory")
	}
	if min(g.partitions, g.promoted, g.hung) < 1 || g.hang <= 0 {
		return errors.New("-hang and the numbers of partitions must be positive")
	}
	g.parts = splitList(*only)
	for _, part := range g.parts {
		if !slices.Contains(splitList(mirrorParts), part) {
			return fmt.Errorf("-only: unknown part %q (known: %s)", part, mirrorParts)
		}
	}
	if g.workloads, err = selectWorkloads("1kb,1kb-zstd"); err != nil {
		return err
	}
	g.report = report{out: os.Stdout, file: g.jsonFile, rival: mirrorMakerName}
	return g.execute(ctx, func() error {
		for _, nodes := range g.sizes {
			if g.includes("copy", "lag", "forward", "promote") {
				g.succeeded(ctx, "mirror Kafka", g.mirrorKafka(ctx, nodes))
			}
			if g.includes("memory") {
				g.succeeded(ctx, "memory", g.measureHang(ctx, nodes))
			}
		}
		return nil
	})
}

func (g *mirrorRun) includes(parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return slices.Contains(g.parts, part) })
}

// startCluster configures a cluster in a new directory, and starts it.
func (g *mirrorRun) startCluster(ctx context.Context, configure func(dir string) (*cluster, error)) (*cluster, error) {
	dir, err := os.MkdirTemp(g.dir, "cluster-")
	if err != nil {
		return nil, err
	}
	c, err := configure(dir)
	if err != nil {
		return nil, err
	}
	if _, err := g.measureStart(ctx, c); err != nil {
		c.stop(false)
		return nil, err
	}
	return c, nil
}

// addOwnRow reports a figure that MirrorMaker does not have.
func (g *mirrorRun) addOwnRow(ctx context.Context, m *mirror, what metric, values ...float64) {
	what.Absolute = what.Max > 0
	g.addRow(ctx, len(m.target.addresses), "", what, samples{m.name(): values})
}

func (g *mirrorRun) mirrorKafka(ctx context.Context, nodes int) error {
	jars, err := newKafka(ctx, g.bin)
	if err != nil {
		return err
	}
	m, err := g.startMirror(ctx, nodes, func(dir string) (*cluster, error) { return newKafkaCluster(ctx, jars, dir, 1) })
	if err != nil {
		return err
	}
	defer m.stop(g.profiles != "")
	if g.includes("copy", "lag") {
		g.succeeded(ctx, mirrorMakerName, g.compareCopiers(ctx, m))
	}
	if g.includes("forward") {
		g.compareForwarding(ctx, m)
	}
	if g.includes("promote") {
		g.measurePromotion(ctx, m)
	}
	return nil
}

// copyTurn runs a measurement on a new topic of the source, which a copier follows. It reports whether that succeeded.
func (g *mirrorRun) copyTurn(ctx context.Context, m *mirror, c copier, w *workload, measure func(context.Context, *turn) error) bool {
	m.source.prefix = topicPrefix(c.name(), w)
	defer func() { m.source.prefix = "" }()
	topic, before := "", m.target.diskUse()
	ok := g.runTurn(ctx, m.source, w, func(ctx context.Context, t *turn) error {
		topic = t.topic
		if err := c.follow(ctx, topic, func() error { return measure(ctx, t) }); err != nil {
			return fmt.Errorf("copied by %s: %w", c.name(), err)
		}
		return nil
	})
	if topic != "" {
		m.target.removeTopic(ctx, topic, before)
	}
	return ok
}

func (g *mirrorRun) compareCopiers(ctx context.Context, m *mirror) error {
	rival, err := g.startMirrorMaker(ctx, m.source, m.target)
	if err != nil {
		return err
	}
	defer rival.kill()
	copiers, nodes, plain := []copier{m, rival}, len(m.target.addresses), g.workloads[0]
	if g.warmUp > 0 {
		for _, w := range g.workloads {
			g.copyTurn(ctx, m, rival, w, func(ctx context.Context, t *turn) error {
				t.duration = g.warmUp / time.Duration(len(g.workloads))
				_, err := t.measureLatencyTo(ctx, m.target, 3*lagRate/float64(w.size))
				return err
			})
		}
	}
	if g.includes("copy") {
		for _, w := range g.workloads {
			g.compareFirstCopy(ctx, m, copiers, w)
		}
	}
	if g.includes("lag") {
		p99 := samples{}
		inTurns(ctx, g.rounds, copiers, func(c copier) bool {
			return g.copyTurn(ctx, m, c, plain, func(ctx context.Context, t *turn) error {
				lag, err := t.measureLatencyTo(ctx, m.target, lagRate/float64(t.size))
				if err == nil {
					p99[c.name()] = append(p99[c.name()], lag.Seconds()*1000)
				}
				return err
			})
		})
		g.addRow(ctx, nodes, plain.name, metric{Name: "Lag p99 at 10 MB/s", Unit: "ms", Max: 1}, p99)
	}
	return nil
}

func (g *mirrorRun) compareFirstCopy(ctx context.Context, m *mirror, copiers []copier, w *workload) {
	rate, cpu, nodes := samples{}, samples{}, len(m.target.addresses)
	inTurns(ctx, g.rounds, copiers, func(c copier) bool {
		return g.copyTurn(ctx, m, c, w, func(ctx context.Context, t *turn) error {
			result, err := t.measureFirstCopy(ctx, c, m.target)
			if err == nil {
				rate[c.name()] = append(rate[c.name()], result.rate*float64(w.size)/1e6)
				cpu[c.name()] = append(cpu[c.name()], result.serverCPU*1000/float64(w.size))
			}
			return err
		})
	})
	g.addRow(ctx, nodes, w.name, metric{Name: "First copy: throughput", Unit: "MB/s", Min: 2}, rate)
	g.addRow(ctx, nodes, w.name, metric{Name: "First copy: CPU of nodes and copier per byte", Unit: "ns", Max: 0.5}, cpu)
}

// fill sends the turn's maximum of bytes, and waits for the acknowledgements.
func (s *sender) fill(ctx context.Context) error {
	for s.sent.records*s.turn.size < s.turn.maxBytes && ctx.Err() == nil {
		s.send(ctx, nil)
	}
	return errors.Join(s.flush(ctx), ctx.Err())
}

// measureFirstCopy builds a backlog while the copier is suspended, and measures from the arrival of its first records to that of the last.
func (t *turn) measureFirstCopy(ctx context.Context, c copier, target *cluster) (result throughput, err error) {
	s, err := t.newSender(ctx, retryEvery(100*time.Millisecond)...)
	if err != nil {
		return result, err
	}
	defer s.Close()
	if _, err := target.awaitRecords(ctx, t.topic, t.partitions); err != nil {
		return result, err
	}
	if err := c.suspend(ctx); err != nil {
		return result, err
	}
	filled := s.fill(ctx)
	early, err := target.countRecords(ctx, t.topic)
	if err := errors.Join(filled, err, c.resume(ctx)); err != nil {
		return result, err
	}
	first, err := target.awaitRecords(ctx, t.topic, early+1)
	if err != nil {
		return result, err
	}
	start, cpu := time.Now(), target.cpu()+c.cpu()
	last, err := target.awaitRecords(ctx, t.topic, t.partitions+s.sent.records)
	if err != nil {
		return result, err
	}
	if last == first {
		return result, errors.New("the copy was too short to measure; raise -megabytes")
	}
	result = throughput{rate: float64(last-first) / time.Since(start).Seconds(), serverCPU: each(target.cpu()+c.cpu()-cpu, last-first)}
	return result, t.on(target).verifyCopy(ctx, s.sent)
}

func (t *turn) verifyCopy(ctx context.Context, sent tally) error {
	compressed := false
	got, err := t.read(ctx, sent.records, func(r *kgo.Record) { compressed = compressed || r.Attrs.CompressionType() != 0 })
	if err != nil {
		return err
	}
	if compressed != (t.codec != kgo.NoCompression()) {
		return errors.New("the copy has another codec than the source")
	}
	return t.verify(ctx, sent, got)
}
