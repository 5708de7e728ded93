package format_test

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func TestAvroIdentityIsThatOfTheResolvedSchema(t *testing.T) {
	const (
		city    = `{"type":"enum","name":"City","namespace":"geo","symbols":["A"]}`
		address = `{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":` + city + `}]}`
		nested  = `{"type":"record","name":"Address","fields":[{"name":"city","type":` + city + `}]}`
		order   = `{"type":"record","name":"Order","namespace":"shop","fields":[`
	)
	references := []format.Source{
		{Name: "city", Text: city},
		{Name: "address", Text: record("shop.Address", field("city", `"geo.City"`))},
		{Name: "plain", Text: record("Plain")},
	}
	for _, c := range []struct{ text, resolved string }{
		{`"shop.Address"`, address},
		{`["shop.Address","geo.City"]`, `[` + address + `,"geo.City"]`},
		{order + `{"name":"a","type":"Address"},{"name":"b","type":"shop.Address"}]}`,
			order + `{"name":"a","type":` + nested + `},{"name":"b","type":"Address"}]}`},
		{order + `{"name":"a","type":"Plain"}]}`, order + `{"name":"a","type":{"type":"record","name":"Plain","namespace":"","fields":[]}}]}`},
	} {
		s := parse(t, format.Avro, c.text, references...)
		inlined := parse(t, format.Avro, c.resolved)
		if s.Resolved() != c.resolved || s.ResolvedIdentity() != inlined.Identity() {
			t.Errorf("%s resolves to %s, with the identity %s", c.text, s.Resolved(), s.ResolvedIdentity())
		}
		if s.Text() != c.text || s.Sieve().Excludes(c.text) || s.Sieve().Excludes(c.resolved) {
			t.Errorf("%s has the text %s and the sieve %q", c.text, s.Text(), s.Sieve())
		}
		wantError(t, format.Avro, sources(s.Normalized()), "unknown type")
		checkForms(t, format.Avro, s, references...)
	}
}
