package kafkasuite

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
)

// lists has classes.toml and expected.toml, which describe their fields.
type lists struct {
	Classes []class
	Omit    []string
	Failure []*failure
}

type class struct {
	Name, Profile, Cluster string
	Long                   bool
}

func (c class) simpleName() string { return c.Name[strings.LastIndex(c.Name, ".")+1:] }

type failure struct {
	Difference, Internals, Why string
	Tests                      []string
	Only                       *regexp.Regexp
	Slow, Racy                 bool
}

func (f *failure) reason() string {
	if f.Internals != "" {
		return "Kafka's internals: " + f.Internals
	}
	return "documented difference: " + f.Difference
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openTOML(t *testing.T, path string) *toml.Decoder {
	text, err := os.ReadFile(path)
	check(t, err)
	return toml.NewDecoder(bytes.NewReader(text))
}

func loadLists(t *testing.T) *lists {
	l := new(lists)
	check(t, openTOML(t, "classes.toml").DisallowUnknownFields().Decode(l))
	check(t, openTOML(t, "expected.toml").DisallowUnknownFields().Decode(l))
	return l
}

// covers reports whether a listed name stands for a test: without a variant, it stands for all.
func covers(listed, test string) bool { return test == listed || strings.HasPrefix(test, listed+"#") }

func classOf(test string) string {
	name, _, _ := strings.Cut(test, ".")
	return name
}

// expectedFailure returns nil for a test that must pass.
func (l *lists) expectedFailure(test string) *failure {
	for _, f := range l.Failure {
		if slices.ContainsFunc(f.Tests, func(listed string) bool { return covers(listed, test) }) {
			return f
		}
	}
	return nil
}

// skipPattern returns a job's Skip.
func (l *lists) skipPattern(runSlow bool) string {
	patterns := slices.Clone(l.Omit)
	for _, f := range l.Failure {
		for _, test := range f.Tests {
			if f.Slow && !runSlow {
				patterns = append(patterns, "^"+regexp.QuoteMeta(test)+"[# ]")
			}
		}
	}
	return strings.Join(patterns, "|")
}

func TestExpectedFailuresHaveReasons(t *testing.T) {
	type difference struct{ Subject string }
	var manual struct{ Difference []difference }
	check(t, openTOML(t, "../kafkadiff/differences.toml").Decode(&manual))
	internals := []string{"internal topics", "broker settings", "APIs between brokers", "broker objects", "timing"}
	for _, f := range loadLists(t).Failure {
		switch {
		case f.Why == "" || len(f.Tests) == 0 || (f.Difference == "") == (f.Internals == ""):
			t.Errorf("%v: an entry needs tests, why, and either difference or internals", f.Tests)
		case f.Only == nil:
			t.Errorf("%v: an entry needs only, or it would accept any failure", f.Tests)
		case f.Internals != "" && !slices.Contains(internals, f.Internals):
			t.Errorf("internals is %q, not one of %q", f.Internals, internals)
		case f.Difference != "" && !slices.Contains(manual.Difference, difference{f.Difference}):
			t.Errorf("differences.toml has no subject %q", f.Difference)
		}
	}
}

func TestExpectedFailuresAreListedOnce(t *testing.T) {
	l := loadLists(t)
	var seen []string
	for _, f := range l.Failure {
		for _, test := range f.Tests {
			if !slices.ContainsFunc(l.Classes, func(c class) bool { return c.simpleName() == classOf(test) }) {
				t.Errorf("classes.toml lacks the class of %s", test)
			}
			if slices.ContainsFunc(seen, func(other string) bool { return covers(other, test) || covers(test, other) }) {
				t.Errorf("%s is listed twice", test)
			}
			seen = append(seen, test)
		}
	}
}
