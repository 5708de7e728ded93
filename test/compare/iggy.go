package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

var iggyLoads = []iggyLoad{
	{name: "1000x1kb-1", batch: 1000, size: 1000, producers: 1},
	{name: "1000x1kb-4", batch: 1000, size: 1000, producers: 4},
	{name: "1000x100b-1", batch: 1000, size: 100, producers: 1},
	{name: "1000x100b-8", batch: 1000, size: 100, producers: 8},
	{name: "100x100b-4", batch: 100, size: 100, producers: 4},
	{name: "1x100b-1", batch: 1, size: 100, producers: 1},
	{name: "1x100b-8", batch: 1, size: 100, producers: 8},
}

// linksOpenWithin covers the random pause after which Iggy's client connects to the other nodes. Until then its sends are forwarded.
const linksOpenWithin = 2200 * time.Millisecond

// iggyRun compares Whippet with Iggy's server and with its own earlier releases, under Iggy's benchmark client.
type iggyRun struct {
	run

	client, server, profiles string
	earlier                  []string
	latency                  bool
	rows                     []iggyRow
}

// iggyContestant starts a new cluster for each turn, so that no idle one takes CPU time or memory.
type iggyContestant struct {
	name       string
	durability string // of its topics
	configure  func(ctx context.Context, dir string, nodes int) (*servers, error)
}

func runIggy(ctx context.Context, args []string) error {
	r := new(iggyRun)
	loads, err := r.parseFlags(args)
	if err != nil {
		return err
	}
	return r.execute(ctx, func() error {
		for _, nodes := range r.sizes {
			for _, l := range loads {
				r.compare(ctx, nodes, l)
			}
		}
		fmt.Print(iggyTable(r.rows))
		return saveJSON(r.jsonFile, r.rows)
	})
}

func (r *iggyRun) parseFlags(args []string) (loads []iggyLoad, err error) {
	var names []string
	for _, l := range iggyLoads {
		names = append(names, l.name)
	}
	flags := flag.NewFlagSet("iggy", flag.ExitOnError)
	describeUsage(flags, "Compares Whippet with Iggy's server and with earlier releases, under Iggy's benchmark client.\n"+
		"It needs Linux and an idle machine. Programs are named by absolute paths.")
	only := flags.String("only", strings.Join(names, ","), "workloads, separated by commas")
	earlier := flags.String("before", "", "earlier releases of whippet, separated by commas; each figure is compared with the best of them")
	flags.StringVar(&r.client, "iggy-bench", "", "Iggy's benchmark client (required)")
	flags.StringVar(&r.server, "iggy-server", "", "Iggy's server")
	flags.StringVar(&r.profiles, "profiles", "", "directory for the CPU profiles of Whippet's last turn")
	flags.BoolVar(&r.latency, "latency", false, "repeat each workload at half the rate of the slowest system")
	r.addCachingFlag(flags)
	err = r.parse(flags, args)
	if err != nil {
		return nil, err
	}
	if r.client == "" {
		return nil, errors.New("-iggy-bench must name Iggy's benchmark client")
	}
	r.earlier = splitList(*earlier)
	selected, err := selectByTLS(*only, names, iggyLoads, func(iggyLoad) bool { return false })
	return selected[false], err
}

// contestants begins with this build.
func (r *iggyRun) contestants() []iggyContestant {
	whippet := func(name, build, program, profiles string) iggyContestant {
		return iggyContestant{name, r.caching.iggyDurability(build), func(ctx context.Context, dir string, nodes int) (*servers, error) {
			return newNativeServers(ctx, program, dir, profiles, nodes, r.caching.whippetSettings(build))
		}}
	}
	all := []iggyContestant{whippet(columnWhippet, "whippet", r.program, r.profiles)}
	for _, program := range r.earlier {
		all = append(all, whippet(filepath.Base(program), "before", program, ""))
	}
	if r.server != "" {
		iggy := func(ctx context.Context, dir string, nodes int) (*servers, error) {
			return newIggyServers(ctx, r.server, dir, nodes)
		}
		all = append(all, iggyContestant{columnIggy, r.caching.iggyDurability("iggy"), iggy})
	}
	return all
}

// compare gives all systems as many messages as this build takes in one run's length.
func (r *iggyRun) compare(ctx context.Context, nodes int, l iggyLoad) {
	const trialBytes, mostTrialBatches = 100e6, 2000
	l.batches = min(trialBytes/l.batch/l.size, mostTrialBatches) / l.producers
	trial, err := r.takeTurn(ctx, r.contestants()[0], nodes, l)
	if !r.succeeded(ctx, l.name+": trial", err) {
		return
	}
	messages := min(int(trial.Rate*r.duration.Seconds()), r.megabytes*1e6/l.size)
	l.batches = max(l.batches, messages/l.batch/l.producers)
	if nodes > 1 {
		l.warmUp = linksOpenWithin
	}
	rates := r.measure(ctx, nodes, l).medians(func(res iggyResult) float64 { return res.Rate })
	if r.latency && len(rates) > 0 {
		l.rate = int(slices.Min(slices.Collect(maps.Values(rates))) / 2)
		l.batches /= 2
		r.measure(ctx, nodes, l)
	}
}

func (r *iggyRun) measure(ctx context.Context, nodes int, l iggyLoad) iggyRow {
	row := iggyRow{Nodes: nodes, Workload: l.name, Offered: l.rate, Results: map[string][]iggyResult{}}
	inTurns(ctx, r.rounds, r.contestants(), func(c iggyContestant) bool {
		what := fmt.Sprintf("%s, %d nodes, %s", c.name, nodes, l.name)
		result, err := r.takeTurn(ctx, c, nodes, l)
		if err == nil {
			row.Results[c.name] = append(row.Results[c.name], result)
			fmt.Fprintf(os.Stderr, "%s: %.0f/s, %.3g µs each, p99 %.2f ms, p99.9 %.2f ms\n", what, result.Rate, result.CPU, result.P99, result.P999)
		}
		return r.succeeded(ctx, what, err)
	})
	r.rows = append(r.rows, row)
	return row
}
