package format_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// dialect writes equivalent schemas in Avro or JSON Schema.
type dialect struct {
	kind   format.Type
	use    func(name string) string
	object func(name, firstType string, moreFields int) string
	union  string
	number [2]string // the second can read the first
}

var dialects = []dialect{
	{
		kind: format.Avro, union: "[%s]", number: [2]string{`"int"`, `"double"`},
		use: func(name string) string { return `"` + name + `"` },
		object: func(name, firstType string, moreFields int) string {
			return record(name, field("a", firstType), repeat(`{"name":"field#","type":"string","doc":"It holds a value."}`, ",", moreFields))
		},
	},
	{
		kind: format.JSON, union: `{"oneOf":[%s]}`, number: [2]string{`{"type":"integer"}`, `{"type":"number"}`},
		use: func(name string) string { return `{"$ref":"` + name + `"}` },
		object: func(name, firstType string, moreFields int) string {
			return fmt.Sprintf(`{"$id":"urn:%s","type":"object","required":["kind"],"properties":{"kind":{"const":%[1]q},"a":%s,%s}}`,
				name, firstType, repeat(`"field#":{"type":"string","description":"It holds a value."}`, ",", moreFields))
		},
	},
}

// envelope returns a union of events with about 900 KB in total. Each revision changes one event compatibly.
func (d dialect) envelope(events, revision int) []format.Source {
	var references []format.Source
	var branches []string
	for i := range events {
		name := fmt.Sprint("Event", i)
		text := d.object(name, d.number[0], 14_000/events-1)
		text = with(text, fmt.Sprintf(`"revision":%d`, (revision+i)/events))
		references = append(references, format.Source{Name: name, Text: text})
		branches = append(branches, d.use(name))
	}
	return sources(fmt.Sprintf(d.union, strings.Join(branches, ",")), references...)
}

// chain returns a schema whose references each use the previous one. The first has a value of the type leaf.
func (d dialect) chain(length int, leaf string) (references []format.Source) {
	for i := range length {
		name := fmt.Sprint("Link", i)
		references = append(references, format.Source{Name: name, Text: d.object(name, leaf, 1)})
		leaf = d.use(name)
	}
	return sources(leaf, references...)
}

func parseWith(t testing.TB, p *format.Parser, kind format.Type, sources []format.Source) *format.Schema {
	t.Helper()
	s, err := p.Parse(kind, sources)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestParserNoticesAChangeInAnIndirectReference(t *testing.T) {
	for _, d := range dialects {
		var p format.Parser
		narrow := parseWith(t, &p, d.kind, d.chain(200, d.number[0]))
		wide := parseWith(t, &p, d.kind, d.chain(200, d.number[1]))
		if verdict(wide, narrow) != "" || !strings.Contains(verdict(narrow, wide), "TYPE_") {
			t.Errorf("%s: got %q and %q", d.kind, verdict(wide, narrow), verdict(narrow, wide))
		}
		if _, err := p.Parse(d.kind, d.chain(200, d.number[1])[1:]); err == nil {
			t.Errorf("%s: a reference of the previous schema was used", d.kind)
		}
	}
}

func TestMostReferences(t *testing.T) {
	for _, d := range dialects {
		parseWith(t, new(format.Parser), d.kind, d.chain(format.MaxReferences, d.number[0]))
		newer := parseWith(t, new(format.Parser), d.kind, d.envelope(format.MaxReferences, 1))
		older := parseWith(t, new(format.Parser), d.kind, d.envelope(format.MaxReferences, 0))
		if got := verdict(newer, older); got != "" {
			t.Errorf("%s: %s", d.kind, got)
		}
	}
}

func TestParserSharesAvroAndJSONReferences(t *testing.T) {
	for _, d := range dialects {
		var p format.Parser
		versions := [][]format.Source{d.envelope(100, 0), d.envelope(100, 1)}
		const most = 40_000 // the references have 14,000 fields, and each of these takes several allocations
		got := testing.AllocsPerRun(1, func() {
			if v := verdict(parseWith(t, &p, d.kind, versions[0]), parseWith(t, &p, d.kind, versions[1])); v != "" {
				t.Error(v)
			}
		})
		if got > most {
			t.Errorf("%s: %v allocations for two versions", d.kind, got)
		}
	}
}

func TestJSONNumbersAsJavaRespellsThem(t *testing.T) {
	file := parse(t, format.JSON, `{"maximum":1.50e3,"minimum":-0.0,"multipleOf":0.010}`)
	printed := parse(t, format.JSON, `{"maximum":1.5E+3,"minimum":0.0,"multipleOf":0.01}`)
	if file.Identity() != printed.Identity() || file.Sieve().Excludes(printed.Text()) || printed.Sieve().Excludes(file.Text()) {
		t.Errorf("%s differs from %s", file.Identity(), printed.Identity())
	}
	seen := map[string]string{}
	for _, number := range strings.Fields("15 1.5 -1.5 0.15 15.0 150.0 1.05 1e-1 0.0") {
		identity := parse(t, format.JSON, `{"const":`+number+`}`).Identity()
		if other, found := seen[identity]; found {
			t.Errorf("%s equals %s", number, other)
		}
		seen[identity] = number
	}
}

// BenchmarkTransitiveCheckOfAvroAndJSON checks the last of 500 versions against all others, in both directions.
func BenchmarkTransitiveCheckOfAvroAndJSON(b *testing.B) {
	for _, d := range dialects {
		b.Run(string(d.kind), func(b *testing.B) {
			const events, versions = 100, 500
			var revisions [versions/events + 1][]format.Source
			for i := range revisions {
				revisions[i] = d.envelope(events, i*events)
			}
			version := func(n int) []format.Source { // as d.envelope(events, n)
				changed := events - n%events
				return append(revisions[n/events][:changed:changed], revisions[n/events+1][changed:]...)
			}
			b.ReportAllocs()
			for b.Loop() {
				var p format.Parser
				candidate := parseWith(b, &p, d.kind, version(versions-1))
				for n := versions - 2; n >= 0; n-- {
					earlier := parseWith(b, &p, d.kind, version(n))
					if got := verdict(candidate, earlier) + verdict(earlier, candidate); got != "" {
						b.Fatal(got)
					}
				}
			}
		})
	}
}
