package format_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Java's clients send, and Confluent's registry stores, what Java's parser prints for a file.
func TestAvroFileEqualsWhatJavaPrints(t *testing.T) {
	inner := record("S", intField)
	doubles := `{"type":"array","items":"double"}`
	twice := record("R", field("a", inner), field("b", `"S"`))
	for name, c := range map[string]struct{ file, printed string }{
		"quoted number":          {withDefault(`"double"`, `"1.5f"`), withDefault(`"double"`, "1.5")},
		"nested numbers":         {withDefault(doubles, "[1.50,1e3,2]"), withDefault(doubles, "[1.5,1000.0,2.0]")},
		"number in a property":   {with(inner, `"p":1e2`), with(inner, `"p":100.0`)},
		"doc that is no text":    {with(inner, `"doc":["d"]`), inner},
		"empty doc":              {with(inner, `"doc":""`), inner},
		"null namespace":         {with(inner, `"namespace":null`), inner},
		"error":                  {strings.Replace(inner, "record", "error", 1), inner},
		"order in capitals":      {record("S", with(intField, `"order":"ASCENDING"`)), inner},
		"attribute of an enum":   {with(inner, `"symbols":["A"]`), inner},
		"null as enum default":   {with(enum(`"A"`), `"default":null`), enum(`"A"`)},
		"unknown default symbol": {withDefault(enum(`"A"`), `"B"`), withDefault(enum(`"A"`), `"B"`)},
		"use before definition":  {record("R", field("a", `"S"`), field("b", inner)), twice},
		"repeated definition":    {record("R", field("a", inner), field("b", with(inner, `"doc":"again"`))), twice},
	} {
		t.Run(name, func(t *testing.T) {
			file := parse(t, format.Avro, c.file)
			printed := parse(t, format.Avro, c.printed)
			if file.Identity() != printed.Identity() || file.Sieve().Excludes(c.printed) || printed.Sieve().Excludes(c.file) {
				t.Errorf("%s differs from %s", file.Identity(), printed.Identity())
			}
			checkForms(t, format.Avro, file)
		})
	}
}

// Confluent's registry leaves it to the serializer's avro.remove.java.properties to remove them.
func TestAvroJavaStringPropertiesMakeAnotherSchema(t *testing.T) {
	if parse(t, format.Avro, `{"type":"string","avro.java.string":"String"}`).Identity() == parse(t, format.Avro, `"string"`).Identity() {
		t.Error("they have the same identity")
	}
}

func TestAvroReferencesThatDefineOneType(t *testing.T) {
	first, other := record("S", intField), record("S", field("a", `"string"`))
	root := record("R", field("a", `"A"`), field("b", `"B"`))
	diamond := func(secondName, second string) []format.Source {
		return sources(root, format.Source{Name: "s", Text: first}, format.Source{Name: "a", Text: record("A", field("s", `"S"`))},
			format.Source{Name: secondName, Text: second}, format.Source{Name: "b", Text: record("B", field("s", `"S"`))})
	}
	for name, sources := range map[string][]format.Source{"a copy": diamond("copy", first), "another version": diamond("s", other)} {
		r, err := format.CompileAvro(sources)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var value any
		if _, err := r.Decode([]byte{2, 4}, &value); err != nil || fmt.Sprint(value) != "map[a:map[s:map[a:1]] b:map[s:map[a:2]]]" {
			t.Errorf("%s: the first definition has an int, but got %v (%v)", name, value, err)
		}
	}
	if _, err := format.CompileAvro(diamond("rival", other)); err == nil || !strings.Contains(err.Error(), "duplicate type S") {
		t.Errorf("a rival: got %v", err)
	}
}

func TestAvroWithADoubtfulEncodingIsStoredButNotDecoded(t *testing.T) {
	for _, text := range []string{enum(`"A","A"`), `[["int"]]`, record("int"), `{"type":"fixed","name":"F","size":1.5}`} {
		_, newErr := format.Parse(format.Avro, sources(text))
		_, storedErr := format.ParseStored(format.Avro, sources(text))
		if _, err := format.CompileAvro(sources(text)); err == nil || newErr == nil || storedErr != nil {
			t.Errorf("%s: decoding %v, new %v, stored %v", text, err, newErr, storedErr)
		}
	}
}
