package main

import (
	"fmt"
	"io"
	"strings"
)

// metric is a measured quantity, with the target for Whippet ÷ Kafka: at least Min or at most Max. Both are zero if there is none.
type metric struct {
	Name string  `json:"metric"`
	Unit string  `json:"unit"`
	Min  float64 `json:"target_min,omitempty"`
	Max  float64 `json:"target_max,omitempty"`
	// Absolute applies the target to Whippet's own figure, such as a ratio or a time limit.
	Absolute bool `json:"target_absolute,omitempty"`
}

// samples holds the results of each round, by the name of the cluster.
type samples map[string][]float64

func (s samples) add(c *cluster, v float64) { s[c.name] = append(s[c.name], v) }

// comparison is a row of the gateway comparison.
type comparison struct {
	metric

	Nodes    int     `json:"nodes"`
	Workload string  `json:"workload,omitempty"`
	Samples  samples `json:"samples"`
	Ratio    float64 `json:"ratio,omitempty"` // of the medians; zero if a system has no sample
}

// report prints each row and rewrites the JSON file as soon as the row is complete, so that an interrupted run keeps its results.
type report struct {
	out  io.Writer
	file string // empty = none
	rows []comparison

	builds bool // two builds of Whippet are compared, so no target applies
}

func (r *report) add(nodes int, workload string, m metric, s samples) error {
	other := "Kafka"
	if r.builds {
		other, m.Min, m.Max = "Before", 0, 0
	}
	if len(r.rows) == 0 {
		fmt.Fprintf(r.out, "| Nodes | Records | Measurement | Whippet | %s | Whippet ÷ %[1]s | Target |\n", other)
		fmt.Fprintln(r.out, "|---:|---|---|---:|---:|---:|---|")
	}
	row := comparison{metric: m, Nodes: nodes, Workload: workload, Samples: s}
	cell := func(v []float64) string {
		if len(v) == 0 {
			return "n/a"
		}
		return threeDigits(median(v)) + " " + m.Unit
	}
	ratio, verdict := "n/a", ""
	if ours, theirs := s["Whippet"], s[other]; len(ours) > 0 && len(theirs) > 0 && median(theirs) > 0 {
		row.Ratio = median(ours) / median(theirs)
		ratio, verdict = fmt.Sprintf("%.3f", row.Ratio), m.verdict(row.Ratio)
	}
	if ours := s["Whippet"]; m.Absolute && len(ours) > 0 {
		verdict = "Whippet " + m.verdict(median(ours))
	}
	name := m.Name
	if floor := s["Floor"]; len(floor) > 0 {
		name += " (floor: " + strings.TrimSpace(cell(floor)) + ")"
	}
	fmt.Fprintf(r.out, "| %d | %s | %s | %s | %s | %s | %s |\n", nodes, workload, name, cell(s["Whippet"]), cell(s[other]), ratio, verdict)
	r.rows = append(r.rows, row)
	return saveJSON(r.file, r.rows)
}

func (m metric) verdict(ratio float64) string {
	outcome := map[bool]string{true: "met", false: "missed"}
	switch {
	case m.Min > 0:
		return fmt.Sprintf("≥ %g: %s", m.Min, outcome[ratio >= m.Min])
	case m.Max > 0:
		return fmt.Sprintf("≤ %g: %s", m.Max, outcome[ratio <= m.Max])
	}
	return ""
}
