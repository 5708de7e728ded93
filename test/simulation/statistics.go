package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// Statistics says how much some runs have demanded of the product.
type Statistics struct {
	runs, within, exceeded, stallsMeasured int
	acknowledged, acknowledgedWithin       int
	excusedWithin                          int

	faults, commands          counts[model.Cause]
	rows, steps, uselessSteps counts[string]
}

type counts[K ~string] map[K]int

func (c *counts[K]) add(more map[K]int) {
	if *c == nil {
		*c = counts[K]{}
	}
	for key, n := range more {
		(*c)[key] += n
	}
}

func (c counts[K]) sum() (sum int) {
	for _, n := range c {
		sum += n
	}
	return sum
}

// table lists the counts that are not zero, the largest first.
func (c counts[K]) table() string {
	var b strings.Builder
	for _, key := range slices.SortedFunc(maps.Keys(c), func(a, b K) int { return cmp.Or(c[b]-c[a], cmp.Compare(a, b)) }) {
		if c[key] > 0 {
			fmt.Fprintf(&b, "%8d  %s\n", c[key], key)
		}
	}
	return b.String()
}

// Add counts a run. A step that never began counts as one without effect.
func (s *Statistics) Add(plan Plan, r Result) {
	s.runs++
	s.stallsMeasured += r.Coverage[stallsMeasured]
	s.acknowledged += r.Excused.Acknowledged
	if plan.WithinGuarantees {
		s.within++
		s.acknowledgedWithin += r.Excused.Acknowledged
		s.excusedWithin += counts[model.Cause](r.Excused.Faults).sum()
	}
	if r.Excused.Exceeded {
		s.exceeded++
	}
	s.faults.add(r.Excused.Faults)
	s.commands.add(r.Excused.Commands)
	s.rows.add(r.Excused.Rows)
	planned := map[string]int{}
	for _, step := range plan.Steps {
		planned[step.Row]++
	}
	s.steps.add(planned)
	for row, n := range r.Effects {
		planned[row] -= n
	}
	s.uselessSteps.add(planned)
}

// Summary returns one line.
func (s *Statistics) Summary() string {
	line := fmt.Sprintf("faults excuse %s acknowledged messages, commands %d; %d of %d steps had no effect",
		share(s.faults.sum(), s.acknowledged), s.commands.sum(), s.uselessSteps.sum(), s.steps.sum())
	if s.exceeded > 0 {
		line += fmt.Sprintf("; in %d runs a row exceeded the guarantees without permission", s.exceeded)
	}
	return line
}

func (s *Statistics) String() string {
	return fmt.Sprintf("messages that faults excuse:\n%sthe same by row:\n%smessages that commands may delete:\n%ssteps without effect:\n%s",
		s.faults.table(), s.rows.table(), s.commands.table(), s.uselessSteps.table()) +
		fmt.Sprintf("%s runs stayed within the guarantees, where faults excuse %s messages\nstalls were measured in %s runs\n%s\n",
			share(s.within, s.runs), share(s.excusedWithin, s.acknowledgedWithin), share(s.stallsMeasured, s.runs), s.Summary())
}

func share(part, whole int) string {
	return fmt.Sprintf("%d (%.1f %%) of %d", part, 100*float64(part)/float64(max(whole, 1)), whole)
}
