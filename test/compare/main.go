package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// batchMessages is how many messages a batch holds.
const batchMessages = 1000

// load is what is sent or read.
type load struct {
	size      int // bytes of a payload
	producers int
	messages  int // of a run that is counted, and what a consumer finds
	length    time.Duration
}

// figures are what the clients of a system reached, by their names.
type figures map[string]figure

// figure is what a run reached.
type figure struct {
	Value float64 `json:"value"` // in the unit of the row
	// CPU is the processor time of client and server for a message, in microseconds. Unlike the value it hardly depends on what else
	// the machine does.
	CPU float64 `json:"cpu_us"`
}

// system is a server that is measured with its clients.
type system interface {
	name() string
	start(ctx context.Context) error
	stop() error

	produce(ctx context.Context, l load) (figures, error) // values are messages a second
	consume(ctx context.Context, l load) (figures, error) // values are messages a second
	send(ctx context.Context, l load) (figures, error)    // values are the median of the microseconds of a send of one message
}

// row is one line of the table.
type row struct {
	Name    string             `json:"name"`
	What    string             `json:"what"`
	Unit    string             `json:"unit"`
	Systems map[string]*result `json:"systems"`

	load    load
	measure func(system, context.Context, load) (figures, error)
}

// result is what a system reached in a row: the median of its best client.
type result struct {
	figure

	Client string              `json:"client"`
	Runs   map[string][]figure `json:"runs"` // by client
}

func rows(messages int, length time.Duration) []*row {
	sizes := []struct {
		label string
		load  load
	}{{"1 KB", load{size: 1000, messages: messages}}, {"100 B", load{size: 100, messages: 2 * messages}}}
	name := func(label string) string { return strings.ToLower(strings.ReplaceAll(label, " ", "")) }
	var out []*row
	for _, s := range sizes {
		s.load.length = length
		for _, producers := range []int{1, 4} {
			l := s.load
			l.producers = producers
			out = append(out, &row{
				Name: fmt.Sprintf("produce-%s-%d", name(s.label), producers), What: fmt.Sprintf("produce %s, %s", s.label, count(producers)),
				Unit: "msg/s", load: l, measure: system.produce,
			})
		}
		out = append(out, &row{
			Name: "consume-" + name(s.label), What: "consume " + s.label + ", 1 consumer", Unit: "msg/s", load: s.load, measure: system.consume,
		})
	}
	one := load{size: 100, producers: 1, messages: 20_000, length: length}
	out = append(out, &row{Name: "single-send", What: "one message of 100 B per send, p50", Unit: "us", load: one, measure: system.send})
	return out
}

func count(producers int) string {
	if producers == 1 {
		return "1 producer"
	}
	return fmt.Sprintf("%d producers", producers)
}

// run measures the systems in turns.
func (r *row) run(ctx context.Context, systems []system, rounds int) error {
	r.Systems = map[string]*result{}
	for _, s := range systems {
		r.Systems[s.name()] = &result{Runs: map[string][]figure{}}
	}
	for i := range rounds {
		for _, s := range systems {
			reached, err := r.measure(s, ctx, r.load)
			if err != nil {
				return fmt.Errorf("%s, round %d, %s: %w", r.Name, i+1, s.name(), err)
			}
			runs := r.Systems[s.name()].Runs
			for client, v := range reached {
				runs[client] = append(runs[client], v)
				fmt.Fprintf(os.Stderr, "%-16s %-14s %12.0f %s %8.2f us of CPU (%s)\n", r.Name, s.name(), v.Value, r.Unit, v.CPU, client)
			}
		}
	}
	for _, s := range r.Systems {
		s.choose(r.Unit == "us")
	}
	return nil
}

// choose takes the best client.
func (r *result) choose(lowest bool) {
	for client, runs := range r.Runs {
		var values, cpu []float64
		for _, f := range runs {
			values, cpu = append(values, f.Value), append(cpu, f.CPU)
		}
		if m := median(values); r.Client == "" || m > r.Value != lowest {
			r.Client, r.figure = client, figure{m, median(cpu)}
		}
	}
}

func median(v []float64) float64 {
	s := slices.Clone(v)
	slices.Sort(s)
	if len(s)%2 == 1 {
		return s[len(s)/2]
	}
	return (s[len(s)/2-1] + s[len(s)/2]) / 2
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if len(os.Args) > 1 && os.Args[1] == "gateway" {
		err = runGateway(ctx, os.Args[2:])
	} else {
		err = run(ctx)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	with := flag.String("with", "nats,kafka", "what to measure beside Whippet, separated by commas: nats, kafka")
	program := flag.String("whippet", "", "the whippet program (default: built from the checkout)")
	bin := flag.String("bin", "", "where the programs of the others are made and kept (default: a temporary directory)")
	rounds := flag.Int("rounds", 3, "runs of each system, in turns")
	length := flag.Duration("duration", 4*time.Second, "length of a run, where the client does not count messages")
	messages := flag.Int("messages", 300_000, "messages of 1 KB in a run that counts them; twice as many of 100 B")
	only := flag.String("only", "", "names of rows, separated by commas (default: all)")
	document := flag.String("json", "", "write the rows to this file")
	inFlight := flag.Int("in-flight", 4, "unanswered batches of a producer, and polls of a consumer, of Whippet")
	flag.Parse()

	dir, err := os.MkdirTemp("", "whippet-compare-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	if *bin == "" {
		*bin = dir
	}
	if *program == "" {
		*program = filepath.Join(dir, "whippet")
		if err := build(ctx, filepath.Join(here, "..", ".."), "./cmd/whippet", *program); err != nil {
			return err
		}
	}
	systems := []system{&whippet{program: *program, inFlight: *inFlight}}
	for _, name := range strings.Split(*with, ",") {
		var s system
		switch name {
		case "nats":
			s, err = newNATS(ctx, here, *bin, dir)
		case "kafka":
			s, err = newKafka(ctx, here, *bin, dir)
		default:
			err = fmt.Errorf("-with: there is no %q: choose of nats and kafka", name)
		}
		if err != nil {
			return err
		}
		systems = append(systems, s)
	}
	all := rows(*messages, *length)
	if *only != "" {
		all = slices.DeleteFunc(all, func(r *row) bool { return !slices.Contains(strings.Split(*only, ","), r.Name) })
	}
	if err := measure(ctx, systems, all, *rounds); err != nil {
		return err
	}
	fmt.Print(table(systems, all, func(r *row, f figure) (float64, string) { return f.Value, r.Unit }), "\nProcessor time for a message:\n\n",
		table(systems, all, func(_ *row, f figure) (float64, string) { return f.CPU, "us" }))
	if *document == "" {
		return nil
	}
	b, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(*document, append(b, '\n'), 0o644)
}

// measure runs the rows against servers that it starts.
func measure(ctx context.Context, systems []system, all []*row, rounds int) (err error) {
	for _, s := range systems {
		if err := s.start(ctx); err != nil {
			return fmt.Errorf("start %s: %w", s.name(), err)
		}
		defer func() { err = errors.Join(err, s.stop()) }()
	}
	for _, r := range all {
		if err := r.run(ctx, systems, rounds); err != nil {
			return err
		}
	}
	return nil
}

// table is one of the figures in Markdown. Behind each stands how many times as good that of the first system is.
func table(systems []system, rows []*row, of func(*row, figure) (value float64, unit string)) string {
	var b strings.Builder
	b.WriteString("| |")
	for _, s := range systems {
		fmt.Fprintf(&b, " %s |", s.name())
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(systems)) + "\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s |", r.What)
		ours, _ := of(r, r.Systems[systems[0].name()].figure)
		for i, s := range systems {
			reached := r.Systems[s.name()]
			v, unit := of(r, reached.figure)
			b.WriteString(" " + short(v, unit))
			if i > 0 {
				times := ours / v
				if unit == "us" {
					times = v / ours
				}
				fmt.Fprintf(&b, " (%s) · %.1f ×", reached.Client, times)
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// short writes a number to three digits.
func short(v float64, unit string) string {
	switch {
	case unit == "us" && v < 10:
		return fmt.Sprintf("%.2f µs", v)
	case unit == "us":
		return fmt.Sprintf("%.0f µs", v)
	case v >= 1e6:
		return fmt.Sprintf("%.2f M/s", v/1e6)
	}
	return fmt.Sprintf("%.0f k/s", v/1e3)
}
