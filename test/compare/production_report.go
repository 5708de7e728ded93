package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sort"
	"time"
)

// turnResult is the measurement of one scenario on one system. The exported fields come from kafka/Production.java.
type turnResult struct {
	Rate      float64    `json:"rate"`      // records per second that the slower group received
	Repeated  int        `json:"repeated"`  // records that a group received again
	Latencies [][2]int64 `json:"latencies"` // ascending: a latency in µs, and how many deliveries took at most that long
	Slowest   [][2]int64 `json:"slowest"`   // the start of each 100 ms, and the highest latency of the records due in it, in µs

	serverCores, clientCores float64
	compilerCores            float64 // part of serverCores
	replayRate               float64
	restarting               time.Duration // mean of the nodes
}

// percentile returns a latency in milliseconds, or 0 if no record was due.
func (r *turnResult) percentile(p float64) float64 {
	last := len(r.Latencies) - 1
	if last < 0 {
		return 0
	}
	rank := p * float64(r.Latencies[last][1]) / 100
	return float64(r.Latencies[sort.Search(last, func(i int) bool { return float64(r.Latencies[i][1]) >= rank })][0]) / 1000
}

func (r *turnResult) listSlow(out io.Writer, limit time.Duration) {
	for _, s := range r.Slowest {
		if limit > 0 && s[1] > limit.Microseconds() {
			fmt.Fprintf(out, "  due at %.1f s: %d ms\n", float64(s[0])/1e6, s[1]/1000)
		}
	}
}

var productionMetrics = []struct {
	metric

	of func(*turnResult) float64
}{
	{metric{Name: "End-to-end p50", Unit: "ms"}, func(r *turnResult) float64 { return r.percentile(50) }},
	{metric{Name: "End-to-end p99", Unit: "ms", Max: 0.5}, func(r *turnResult) float64 { return r.percentile(99) }},
	{metric{Name: "End-to-end p99.9", Unit: "ms"}, func(r *turnResult) float64 { return r.percentile(99.9) }},
	{metric{Name: "Slowest record", Unit: "ms"}, func(r *turnResult) float64 { return r.percentile(100) }},
	{metric{Name: "Server CPU", Unit: "cores"}, func(r *turnResult) float64 { return r.serverCores }},
	{metric{Name: "Of that, JIT compilation", Unit: "cores"}, func(r *turnResult) float64 { return r.compilerCores }},
	{metric{Name: "Client CPU", Unit: "cores"}, func(r *turnResult) float64 { return r.clientCores }},
	{metric{Name: "Backlog read", Unit: "records/s"}, func(r *turnResult) float64 { return r.replayRate }},
	{metric{Name: "From a node's stop until it is in sync", Unit: "s"}, func(r *turnResult) float64 { return r.restarting.Seconds() }},
	{metric{Name: "Received twice", Unit: "records"}, func(r *turnResult) float64 { return float64(r.Repeated) }},
}

// report prints the table, without the rows that are zero for all systems, and draws the chart.
func (p *productionRun) report() (err error) {
	table := report{out: os.Stdout, file: p.jsonFile}
	if len(p.maxima) > 0 {
		err = table.add(productionNodes, "full load", metric{Name: "Throughput with two groups", Unit: "records/s"}, p.maxima)
	}
	var panels []panel
	for _, s := range p.scenarios {
		panels = append(panels, panel{s.title, p.results[s.name]})
		for _, m := range productionMetrics {
			values, applies := samples{}, false
			for system, result := range p.results[s.name] {
				values[system], applies = []float64{m.of(result)}, applies || m.of(result) > 0
			}
			if applies {
				err = errors.Join(err, table.add(productionNodes, fmt.Sprintf("%s/s, %s", roundedRate(p.rate), s.name), m.metric, values))
			}
		}
	}
	if r := p.results["steady"]["Kafka"]; r != nil && r.compilerCores > r.serverCores/10 {
		fmt.Fprintf(os.Stderr, "warning: Kafka still spent %.0f %% of its CPU time compiling, which favours Whippet: raise -warm-up\n",
			100*r.compilerCores/r.serverCores)
	}
	if p.chart == "" || len(p.results) == 0 {
		return err
	}
	title := fmt.Sprintf("End-to-end latency at %s records/s of 1 KB: three nodes with TLS, sharing %d cores with the clients",
		roundedRate(p.rate), runtime.NumCPU())
	return errors.Join(err, os.WriteFile(p.chart, drawPercentiles(title, panels), 0o644))
}
