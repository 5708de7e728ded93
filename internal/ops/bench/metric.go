package bench

import (
	"fmt"
	"math"
)

// Metric is one measured value, with its target.
type Metric struct {
	What   string  `json:"what"`
	Value  float64 `json:"value"`
	Unit   string  `json:"unit,omitempty"`
	Target string  `json:"target,omitempty"`
	Met    *bool   `json:"met"` // nil = there is no target
}

// newMetric compares a value with a minimum or a maximum; 0 = none. It rounds to two decimals, so a value that a table shows as equal to
// its target meets it.
func newMetric(what string, value float64, unit string, least, most float64) Metric {
	f := Metric{What: what, Value: value, Unit: unit}
	rounded := math.Round(value*100) / 100
	switch {
	case least > 0:
		met := rounded >= least
		f.Target, f.Met = fmt.Sprintf("≥ %g", least), &met
	case most > 0:
		met := rounded <= most
		f.Target, f.Met = fmt.Sprintf("≤ %g", most), &met
	}
	return f
}

// atMost holds a value against a most that may be 0.
func atMost(what string, value float64, unit string, most float64) Metric {
	met := value <= most
	return Metric{What: what, Value: value, Unit: unit, Target: fmt.Sprintf("≤ %g", most), Met: &met}
}

// MetricsTable formats metrics as a table.
func MetricsTable(fs []Metric) Table {
	t := Table{Header: []string{"What", "Value", "Target", ""}}
	for _, f := range fs {
		met := ""
		if f.Met != nil {
			met = map[bool]string{true: "met", false: "missed"}[*f.Met]
		}
		t.Rows = append(t.Rows, []string{label(f.What), f.text(), f.Target, met})
	}
	return t
}

func (f Metric) text() string {
	switch f.Unit {
	case "B", "B/s", "msg/s", "us":
		return value(f.Value, f.Unit)
	}
	v := fmt.Sprintf("%.2f", f.Value)
	if f.Value == math.Trunc(f.Value) && math.Abs(f.Value) < 1e15 {
		v = fmt.Sprintf("%.0f", f.Value)
	}
	if f.Unit != "" {
		v += " " + f.Unit
	}
	return v
}
