package kafkadiff

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/testkit/testdoc"
)

// table is differences.toml, which describes its fields.
type table []difference

type difference struct {
	Area, Subject, Text, Reason string
	Allow                       []rule
}

type rule struct {
	Field, Kafka, Whippet whole
	Step, After, Given    *regexp.Regexp
	Diverges              bool
}

// whole is a regular expression that must match a whole value. Its zero value matches any.
type whole struct{ pattern *regexp.Regexp }

func (w *whole) UnmarshalText(text []byte) (err error) {
	w.pattern, err = regexp.Compile("^(?:" + string(text) + ")$")
	return err
}

func matches(pattern *regexp.Regexp, text string) bool {
	return pattern == nil || pattern.MatchString(text)
}

func (r rule) allows(m *mismatch) bool {
	last := len(m.steps) - 1
	return m.field != failed && matches(r.Field.pattern, m.field) && matches(r.Kafka.pattern, m.kafka) &&
		matches(r.Whippet.pattern, m.whippet) && matches(r.Step, cmp.Or(m.given[resent], string(m.steps[last]))) &&
		matches(r.After, m.steps[:last].String()) && matches(r.Given, m.given.String())
}

func (t table) find(m *mismatch) (subject string, _ *rule) {
	for _, d := range t {
		if i := slices.IndexFunc(d.Allow, func(r rule) bool { return r.allows(m) }); i >= 0 {
			return d.Subject, &d.Allow[i]
		}
	}
	return "", nil
}

func parseTable(t *testing.T, text string) table {
	var file struct{ Difference table }
	check(t, toml.NewDecoder(strings.NewReader(text)).DisallowUnknownFields().Decode(&file))
	return file.Difference
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func loadTable(t *testing.T) table { return parseTable(t, readFile(t, "differences.toml")) }

func (t table) markdown() string {
	var b strings.Builder
	for i, d := range t {
		if i == 0 || d.Area != t[i-1].Area {
			fmt.Fprintf(&b, "\n### Differences in %s\n\n| Subject | Difference | Reason |\n|---|---|---|\n", d.Area)
		}
		fmt.Fprintln(&b, strings.Join(strings.Fields(fmt.Sprintf("| %s | %s | %s |", d.Subject, d.Text, d.Reason)), " "))
	}
	return b.String()
}

func TestManualIsCurrent(t *testing.T) {
	testdoc.Check(t, "internals/kafka.md", "test/interop/kafkadiff/differences.toml", loadTable(t).markdown())
}

func TestDifferencesHaveReasons(t *testing.T) {
	seen := map[string]bool{}
	for _, d := range loadTable(t) {
		if d.Area == "" || d.Subject == "" || d.Text == "" || d.Reason == "" || seen[d.Subject] {
			t.Errorf("%q needs an area, a unique subject, a text and a reason", d.Subject)
		}
		seen[d.Subject] = true
		for _, r := range d.Allow {
			if r.Field.pattern == nil || cmp.Or(r.Kafka.pattern, r.Whippet.pattern, r.Step, r.After, r.Given) == nil {
				t.Errorf("a rule of %q needs a field and a condition", d.Subject)
			}
		}
	}
}
