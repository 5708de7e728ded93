package kafkasuite

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The outcomes other than the reason of an expected failure.
const (
	passed     = "passed"
	unexpected = "unexpected"
)

// judge returns the outcome of a test, and what is wrong if that is unexpected.
func (l *lists) judge(e event) (outcome, problem string) {
	f := l.expectedFailure(e.Test)
	unlisted := slices.DeleteFunc(slices.Clone(e.Failures), func(line string) bool {
		return f != nil && f.Only != nil && f.Only.MatchString(line)
	})
	switch {
	case len(unlisted) > 0:
		return unexpected, "failed:\n" + strings.Join(unlisted, "\n")
	case f == nil, len(e.Failures) == 0 && f.Racy:
		return passed, ""
	case len(e.Failures) == 0:
		return unexpected, "passed: remove it from expected.toml"
	}
	return f.reason(), ""
}

// notRun returns the expected failures of a class that have no result.
func (l *lists) notRun(class string, results []event, runSlow bool) (tests []string) {
	for _, f := range l.Failure {
		for _, listed := range f.Tests {
			due := classOf(listed) == class && (runSlow || !f.Slow)
			if due && !slices.ContainsFunc(results, func(e event) bool { return covers(listed, e.Test) }) {
				tests = append(tests, listed)
			}
		}
	}
	return tests
}

func (l *lists) summary(results []event) string {
	counts := map[string]int{}
	for _, e := range results {
		outcome, _ := l.judge(e)
		counts[outcome]++
	}
	var b strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, "\n%5d %s", counts[outcome], outcome)
	}
	return fmt.Sprintf("%d tests:%s", len(results), &b)
}

func exampleLists() *lists {
	return &lists{Failure: []*failure{
		{Difference: "Isolation", Tests: []string{"A.all", "A.one#1"}, Only: regexp.MustCompile("code")},
		{Difference: "Isolation", Tests: []string{"A.narrow"}, Only: regexp.MustCompile("wording"), Slow: true},
		{Difference: "Isolation", Tests: []string{"B.racy"}, Only: regexp.MustCompile("code"), Racy: true},
	}}
}

func TestAnyDifferenceFromTheListIsUnexpected(t *testing.T) {
	const listed = "documented difference: Isolation"
	for _, c := range []struct{ test, failures, want string }{
		{"A.other", "", passed},
		{"A.other", "code", unexpected},
		{"A.all#2", "code", listed},
		{"A.all#2", "", unexpected},
		{"A.allOthers", "code", unexpected},
		{"A.one#1", "code", listed},
		{"A.one#10", "code", unexpected},
		{"A.narrow", "wording", listed},
		{"A.narrow", "wording code", unexpected},
		{"B.racy", "", passed},
		{"B.racy", "code", listed},
	} {
		if got, _ := exampleLists().judge(event{Test: c.test, Failures: strings.Fields(c.failures)}); got != c.want {
			t.Errorf("%s with failures %q: %s, want %s", c.test, c.failures, got, c.want)
		}
	}
}

func TestExpectedFailuresMustRun(t *testing.T) {
	results := []event{{Test: "A.all#1"}, {Test: "A.one#2"}}
	for runSlow, want := range map[bool][]string{false: {"A.one#1"}, true: {"A.one#1", "A.narrow"}} {
		if got := exampleLists().notRun("A", results, runSlow); !slices.Equal(got, want) {
			t.Errorf("with slow tests %v: %v, want %v", runSlow, got, want)
		}
	}
}
