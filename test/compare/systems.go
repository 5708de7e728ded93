package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The columns of the tables.
const (
	columnWhippet    = "Whippet"
	columnReplicated = "Whippet replicated" // beside the durable rows
	columnKafka      = "Kafka"
	columnNATS       = "NATS"
)

// systemsRun compares Whippet, Kafka and NATS, each with its own client.
type systemsRun struct {
	run

	kafka    *kafka // nil = not measured
	nats     string // the server program; empty = not measured
	selected []row
	done     []*row
}

func runSystems(ctx context.Context, args []string) (err error) {
	s := new(systemsRun)
	flags := flag.NewFlagSet("compare", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Kafka and NATS, each with its own Go client.\n"+
		"The commands gateway, transactions, groups, tools and mirror compare it with Kafka under Kafka's clients; see COMMAND -h.")
	with := flags.String("with", "nats,kafka", "what to measure beside Whippet, separated by commas: nats, kafka")
	only := flags.String("only", defaultRows, "names of rows or their first words, separated by commas; empty for all")
	messages := flags.Int("messages", 150_000, "messages of 1 KB that a consumer reads; twice as many of 100 B")
	inFlight := flags.Int("in-flight", 4, "unanswered batches of a producer or consumer in the throughput rows, up to 16")
	if err := s.parse(flags, args); err != nil {
		return err
	}
	if *messages < 1 || *inFlight < 1 || *inFlight > 16 {
		return errors.New("-messages must be positive, and -in-flight between 1 and 16")
	}
	if s.selected, err = selectRows(allRows(*messages, *inFlight), *only); err != nil {
		return err
	}
	if slices.ContainsFunc(s.selected, func(r row) bool { return r.load.durable }) && fileSystem(os.TempDir()) == "tmpfs" {
		return fmt.Errorf("the durable rows need a disk, but %s is a tmpfs: set TMPDIR", os.TempDir())
	}
	return s.execute(ctx, func() error {
		if err := s.install(ctx, splitList(*with)); err != nil {
			return err
		}
		start, about := time.Now(), s.describe(ctx, args)
		for _, nodes := range s.sizes {
			s.compare(ctx, nodes)
		}
		fmt.Printf("%s%s| Duration | %v |\n", tables(s.done), about, time.Since(start).Round(time.Second))
		return nil
	})
}

// install builds or fetches the other servers.
func (s *systemsRun) install(ctx context.Context, names []string) (err error) {
	for _, name := range names {
		switch name {
		case "nats":
			s.nats = filepath.Join(s.bin, "nats-server")
			err = build(ctx, ".", "github.com/nats-io/nats-server/v2", s.nats)
		case "kafka":
			s.kafka, err = newKafka(ctx, s.bin)
		default:
			err = fmt.Errorf("-with: unknown system %q (known: nats, kafka)", name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deployment is a cluster that is started once and serves several rows.
type deployment struct {
	system
	err error // why it does not run; system is nil then
}

// deploy configures and starts a cluster in a new directory.
func (s *systemsRun) deploy(ctx context.Context, configure func(dir string) (system, error)) *deployment {
	dir, err := os.MkdirTemp(s.dir, "cluster-")
	if err != nil {
		return &deployment{err: err}
	}
	sys, err := configure(dir)
	if err != nil {
		return &deployment{err: err}
	}
	d := &deployment{system: sys}
	if err := s.step(ctx, sys.start); err != nil {
		d.shutDown()
		return &deployment{err: err}
	}
	return d
}

// shutDown stops the cluster and removes its data. d may be nil.
func (d *deployment) shutDown() {
	if d != nil && d.system != nil {
		d.stop(false)
		_ = os.RemoveAll(d.nodes().dir) // a failure shows when the parent is removed
	}
}

// step runs an operation under the time limit.
func (r *run) step(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout+r.duration)
	defer cancel()
	err := do(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("timed out after %v: %w", r.timeout, err)
	}
	return err
}

// compare runs the selected rows on clusters of one size.
func (s *systemsRun) compare(ctx context.Context, nodes int) {
	var whippet, kafka, nats *deployment
	defer func() {
		for _, d := range []*deployment{whippet, kafka, nats} {
			d.shutDown()
		}
	}()
	if s.kafka != nil {
		kafka = s.deploy(ctx, func(dir string) (system, error) {
			c, err := newKafkaCluster(ctx, s.kafka, dir, nodes)
			return kafkaSystem{c}, err
		})
		s.warm(ctx, kafka, nodes)
	}
	whippet = s.deploy(ctx, func(dir string) (system, error) {
		c, err := newWhippetCluster(ctx, s.program, dir, "", nodes, whippetCaching) // the durable rows ask for flushes
		return &whippetSystem{cluster: c}, err
	})
	for i, r := range s.selected {
		if ctx.Err() != nil {
			return
		}
		if s.nats != "" && (i == 0 || r.load.durable != s.selected[i-1].load.durable) {
			nats.shutDown()
			nats = s.deploy(ctx, func(dir string) (system, error) { return newNATS(ctx, s.nats, dir, nodes, r.load.durable) })
		}
		r.Nodes = nodes
		c := newContest(&s.run, &r)
		c.enter(columnWhippet, whippet, r.load)
		if replicated := r.load; replicated.durable {
			replicated.durable = false
			c.enter(columnReplicated, whippet, replicated)
		}
		c.enter(columnKafka, kafka, r.load)
		c.enter(columnNATS, nats, r.load)
		if c.measure(ctx, s.rounds); ctx.Err() != nil {
			return
		}
		s.done = append(s.done, &r)
		fmt.Fprint(os.Stderr, r.markdown())
		s.succeeded(ctx, "save the rows", saveJSON(s.jsonFile, s.done))
		if i < len(s.selected)-1 { // after the last row the directories are removed, which is much faster
			c.removeTopics(ctx, c.entrants...)
		}
	}
}

// warm prepares Kafka's JIT compiler, which counts calls and so needs many requests on every broker. It sends single messages for the
// warm-up time, and then runs each selected load once, with few partitions.
func (s *systemsRun) warm(ctx context.Context, kafka *deployment, nodes int) {
	if kafka.err != nil || s.warmUp <= 0 {
		return
	}
	runFor := func(d time.Duration, l load) bool {
		settings := run{dir: s.dir, megabytes: s.megabytes, timeout: s.timeout, duration: d}
		r := &row{Name: "warm-up", Unit: unitRate, Nodes: nodes, load: l}
		c := newContest(&settings, r)
		c.enter(columnKafka, kafka, l)
		c.measure(ctx, 1)
		c.removeTopics(ctx, c.entrants...)
		s.failures = append(s.failures, settings.failures...)
		return r.Systems[columnKafka].measured()
	}
	first := s.selected[0].load
	singles := load{values: first.values, size: first.size, batch: 1, inFlight: 1, producers: 2 * nodes, partitions: 2 * nodes}
	ok := runFor(s.warmUp*time.Duration(nodes)*5/6, singles) // a turn is preceded by a fifth of its length
	for _, r := range s.selected {
		r.load.partitions = min(r.load.partitions, 8)
		ok = ok && runFor(s.duration/2, r.load)
	}
}
