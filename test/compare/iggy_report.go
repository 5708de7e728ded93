package main

import (
	"fmt"
	"strings"
)

const columnIggy = "Iggy"

// iggyRow has the results of each system under one workload.
type iggyRow struct {
	Nodes    int
	Workload string
	Offered  int // messages per second; 0 = as many as possible
	Results  map[string][]iggyResult
}

// iggyFigure is a part of a result.
type iggyFigure struct {
	name   string
	of     func(iggyResult) float64
	higher bool // is better
}

var (
	figuresAtFullSpeed = []iggyFigure{
		{"Messages per second", func(r iggyResult) float64 { return r.Rate }, true},
		{"Server CPU per message, µs", func(r iggyResult) float64 { return r.CPU }, false},
	}
	figuresAtEqualRates = []iggyFigure{
		{"p99, ms", func(r iggyResult) float64 { return r.P99 }, false},
		{"p99.9, ms", func(r iggyResult) float64 { return r.P999 }, false},
	}
)

// medians returns a figure of each system.
func (r iggyRow) medians(of func(iggyResult) float64) map[string]float64 {
	medians := map[string]float64{}
	for name, results := range r.Results {
		var values []float64
		for _, result := range results {
			values = append(values, of(result))
		}
		medians[name] = median(values)
	}
	return medians
}

// bestEarlier returns the earlier release with the best value, or "" if there is none. A comparison with only the last one would hide a
// small loss in each.
func (f iggyFigure) bestEarlier(medians map[string]float64) (best string) {
	for name, value := range medians {
		if name != columnWhippet && name != columnIggy && (best == "" || value > medians[best] == f.higher) {
			best = name
		}
	}
	return best
}

// iggyTable formats rows as Markdown.
func iggyTable(rows []iggyRow) string {
	var table strings.Builder
	table.WriteString("| Nodes | Workload | Figure | Whippet | ÷ Iggy | ÷ the best earlier release |\n|---:|---|---|---:|---:|---|\n")
	for _, row := range rows {
		figures := figuresAtFullSpeed
		workload := row.Workload
		if row.Offered > 0 {
			figures = figuresAtEqualRates
			workload += " at " + roundedRate(float64(row.Offered)) + "/s"
		}
		for _, f := range figures {
			fmt.Fprintf(&table, "| %d | %s | %s | %s |\n", row.Nodes, workload, f.name, f.cells(row.medians(f.of)))
		}
	}
	return table.String()
}

func (f iggyFigure) cells(medians map[string]float64) string {
	ours := medians[columnWhippet]
	ratio := func(name string) string {
		if ours == 0 || medians[name] == 0 {
			return "n/a"
		}
		return fmt.Sprintf("%.2f", ours/medians[name])
	}
	best := f.bestEarlier(medians)
	earlier := ratio(best)
	if best != "" {
		earlier += " (" + best + ")"
	}
	return threeDigits(ours) + " | " + ratio(columnIggy) + " | " + earlier
}
