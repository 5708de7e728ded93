package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// run holds the settings and the state that all comparisons have. A measurement that fails is recorded, and the run continues.
type run struct {
	program, bin      string
	jsonFile          string
	nodeList          string
	rounds, megabytes int
	duration, warmUp  time.Duration
	timeout           time.Duration
	caching           caching
	slowVolume        bool

	sizes    []int  // of the clusters
	dir      string // temporary
	failures []error
}

// addProgramFlags adds the flags that do not describe the load.
func (r *run) addProgramFlags(flags *flag.FlagSet) {
	flags.StringVar(&r.program, "whippet", "", "the whippet program (default: built from the checkout)")
	flags.StringVar(&r.bin, "bin", "", "directory that keeps the other servers between runs (default: a temporary directory)")
	flags.StringVar(&r.jsonFile, "json", "", "write the rows, with every sample, to this file")
	flags.DurationVar(&r.timeout, "timeout", 90*time.Second, "limit of each step, such as a start or a run beyond its length")
	flags.BoolVar(&r.slowVolume, "slow-volume", false, "keep the data on an imitation of a cloud volume (needs root, FUSE and mkfs.xfs)")
}

func (r *run) addCachingFlag(flags *flag.FlagSet) {
	r.caching = cachingByDefault
	flags.Var(&r.caching, "caching", "the `systems` that acknowledge without a flush, of whippet, before, kafka and iggy; the others flush")
}

// parse adds the common flags to those of a comparison, and reads the command line.
func (r *run) parse(flags *flag.FlagSet, args []string) error {
	r.addProgramFlags(flags)
	flags.StringVar(&r.nodeList, "nodes", "1,3", "cluster sizes, separated by commas")
	flags.IntVar(&r.rounds, "rounds", 3, "runs of each measurement, in turns")
	flags.IntVar(&r.megabytes, "megabytes", 1000, "most data that one run produces; each node stores that much")
	flags.DurationVar(&r.duration, "duration", 1500*time.Millisecond, "length of a run")
	flags.DurationVar(&r.warmUp, "warm-up", 12*time.Second, "time per node under load before Kafka is measured, for its JIT compiler")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if min(r.rounds, r.megabytes) < 1 || min(r.duration, r.timeout) <= 0 {
		return errors.New("-rounds, -megabytes, -duration and -timeout must be positive")
	}
	for field := range strings.SplitSeq(r.nodeList, ",") {
		n, err := strconv.Atoi(field)
		if err != nil || n < 1 {
			return fmt.Errorf("-nodes: %q is not a positive number", field)
		}
		r.sizes = append(r.sizes, n)
	}
	return nil
}

// describeUsage makes -h print text before the flags.
func describeUsage(flags *flag.FlagSet, text string) {
	flags.Usage = func() {
		fmt.Fprintf(flags.Output(), "%s\n\nFlags of %s:\n", text, flags.Name())
		flags.PrintDefaults()
	}
}

// execute builds Whippet if necessary, calls compare with r.dir in place, and returns all failures.
func (r *run) execute(ctx context.Context, compare func() error) (err error) {
	if r.dir, err = os.MkdirTemp("", "whippet-compare-"); err != nil {
		return err
	}
	defer func(dir string) { err = errors.Join(err, os.RemoveAll(dir)) }(r.dir)
	if r.bin, err = filepath.Abs(cmp.Or(r.bin, r.dir)); err != nil {
		return err
	}
	if r.program == "" {
		r.program = filepath.Join(r.dir, "whippet")
		if err := build(ctx, filepath.Join("..", ".."), "./cmd/whippet", r.program); err != nil {
			return err
		}
	}
	if r.slowVolume {
		volume, mountErr := mountSlowVolume(ctx, r.dir)
		defer func() { err = errors.Join(err, volume.unmount(ctx)) }()
		if mountErr != nil {
			return fmt.Errorf("-slow-volume: %w", mountErr)
		}
		r.dir = volume.path
	}
	err = compare()
	return errors.Join(append(r.failures, err, ctx.Err())...)
}

// succeeded records an error.
func (r *run) succeeded(ctx context.Context, what string, err error) bool {
	if err != nil && ctx.Err() == nil {
		r.failures = append(r.failures, fmt.Errorf("%s: %w", what, err))
		fmt.Fprintf(os.Stderr, "failed: %s: %v\n", what, err)
	}
	return err == nil
}

// inTurns measures each contestant once per round, in alternating order. One that fails is left out of the remaining rounds.
func inTurns[T any](ctx context.Context, rounds int, contestants []T, measure func(T) (ok bool)) {
	order := slices.Clone(contestants)
	for range rounds {
		order = slices.DeleteFunc(order, func(c T) bool { return ctx.Err() != nil || !measure(c) })
		slices.Reverse(order)
	}
}

// splitList returns the items of a comma-separated list, which may be empty.
func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// selectByTLS returns the rows that the value of -only lists, by whether they use TLS. names are those of rows, in the same order.
func selectByTLS[Row any](only string, names []string, rows []Row, usesTLS func(Row) bool) (map[bool][]Row, error) {
	selected := map[bool][]Row{}
	for _, name := range splitList(only) {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("-only: unknown workload %q (known: %s)", name, strings.Join(names, ", "))
		}
		secure := usesTLS(rows[i])
		selected[secure] = append(selected[secure], rows[i])
	}
	return selected, nil
}

// saveJSON replaces a file, unless its name is empty.
func saveJSON(file string, v any) error {
	if file == "" {
		return nil
	}
	document, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(document, '\n'), 0o644)
}

func median(v []float64) float64 {
	s := slices.Sorted(slices.Values(v))
	if len(s)%2 == 1 {
		return s[len(s)/2]
	}
	return (s[len(s)/2-1] + s[len(s)/2]) / 2
}

// threeDigits formats a number with at least three significant digits and no exponent.
func threeDigits(v float64) string {
	if v <= 0 {
		return "0"
	}
	return strconv.FormatFloat(v, 'f', max(0, 2-int(math.Floor(math.Log10(v)))), 64)
}
