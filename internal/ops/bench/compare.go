package bench

import (
	"context"
	"fmt"
	"slices"
)

// Compared is one metric for the nodes of two programs: the medians of alternating runs.
type Compared struct {
	What      string    `json:"what"`
	Unit      string    `json:"unit,omitempty"`
	Other     float64   `json:"other"`
	This      float64   `json:"this"`
	Ratio     *float64  `json:"ratio"` // this ÷ other; nil = the other is 0
	OtherRuns []float64 `json:"other_runs"`
	ThisRuns  []float64 `json:"this_runs"`
}

// Compare runs the same measurement alternately with nodes of another program and of this one (A B A B ...), because a machine's absolute
// speed drifts from minute to minute. With an error it also returns the metrics that both have completed.
func Compare(ctx context.Context, rounds int, other, this string,
	measure func(executable string) ([]Metric, error)) (out []Compared, err error) {
	defer func() {
		out = slices.DeleteFunc(out, func(c Compared) bool { return len(c.OtherRuns) == 0 || len(c.ThisRuns) == 0 })
		for i := range out {
			out[i].conclude()
		}
	}()
	for round := range rounds {
		for turn, executable := range []string{other, this} { // which may be the same, to see what chance does
			figures, err := measure(executable)
			if err == nil {
				err = context.Cause(ctx) // a run that is told to stop ends early, and without an error
			}
			if err != nil {
				return out, fmt.Errorf("%s, round %d: %w", executable, round+1, err)
			}
			for _, f := range figures {
				i := slices.IndexFunc(out, func(c Compared) bool { return c.What == f.What })
				if i < 0 {
					i = len(out)
					out = append(out, Compared{What: f.What, Unit: f.Unit})
				}
				runs := []*[]float64{&out[i].OtherRuns, &out[i].ThisRuns}[turn]
				*runs = append(*runs, f.Value)
			}
		}
	}
	return out, nil
}

func (c *Compared) conclude() {
	c.Other, c.This = median(c.OtherRuns), median(c.ThisRuns)
	if c.Other != 0 {
		ratio := c.This / c.Other
		c.Ratio = &ratio
	}
}

// Comparison formats compared metrics as a table.
func Comparison(cs []Compared) Table {
	t := Table{Header: []string{"What", "Other", "This", "This ÷ other"}}
	for _, c := range cs {
		ratio := "-"
		if c.Ratio != nil {
			ratio = fmt.Sprintf("%.2f", *c.Ratio)
		}
		other, this := Metric{Value: c.Other, Unit: c.Unit}, Metric{Value: c.This, Unit: c.Unit}
		t.Rows = append(t.Rows, []string{label(c.What), other.text(), this.text(), ratio})
	}
	return t
}
