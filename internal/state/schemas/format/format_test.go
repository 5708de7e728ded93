package format_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func sources(text string, references ...format.Source) []format.Source {
	return append(slices.Clip(references), format.Source{Text: text})
}

func parse(t testing.TB, kind format.Type, text string, references ...format.Source) *format.Schema {
	t.Helper()
	s, err := format.Parse(kind, sources(text, references...))
	if err != nil {
		t.Fatalf("%v\n%.2000s", err, text)
	}
	return s
}

// verdict returns the path and rule of each violation.
func verdict(reader, writer *format.Schema) string {
	var found []string
	for _, v := range format.Check(reader, writer) {
		found = append(found, v.Path+" "+v.Rule)
	}
	return strings.Join(found, ", ")
}

// change has the verdicts for the newer schema as the reader (backward), and as the writer (forward).
type change struct{ name, older, newer, backward, forward string }

func testChanges(t *testing.T, kind format.Type, changes []change) {
	for _, c := range changes {
		t.Run(c.name, func(t *testing.T) {
			older, newer := parse(t, kind, c.older), parse(t, kind, c.newer)
			if backward, forward := verdict(newer, older), verdict(older, newer); backward != c.backward || forward != c.forward {
				t.Errorf("got %q and %q, want %q and %q", backward, forward, c.backward, c.forward)
			}
			if older.Identity() == newer.Identity() {
				t.Error("they have the same identity")
			}
			checkForms(t, kind, older)
			checkForms(t, kind, newer)
		})
	}
}

// checkForms requires that each form of a schema is the same schema.
func checkForms(t *testing.T, kind format.Type, s *format.Schema, references ...format.Source) {
	t.Helper()
	serialized, err := s.Serialized()
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{s.Text(), s.Normalized(), serialized} {
		if again := parse(t, kind, text, references...); again.Identity() != s.Identity() || verdict(again, s) != verdict(s, s) {
			t.Errorf("%s\nbecame\n%s\n%s", s.Identity(), again.Identity(), verdict(again, s))
		}
	}
}

// fuzzChanges requires that the stored and the normalized form of an accepted schema get the same verdict as the original.
func fuzzChanges(f *testing.F, kind format.Type, changes []change) {
	for _, c := range changes {
		f.Add(c.older, c.newer)
	}
	f.Fuzz(func(t *testing.T, older, newer string) {
		writer, writerErr := format.ParseStored(kind, sources(older))
		reader, readerErr := format.Parse(kind, sources(newer))
		if writerErr != nil || readerErr != nil {
			return
		}
		for _, text := range []string{reader.Text(), reader.Normalized()} {
			again := parse(t, kind, text)
			if again.Identity() != reader.Identity() || (verdict(again, writer) == "") != (verdict(reader, writer) == "") ||
				(verdict(writer, again) == "") != (verdict(writer, reader) == "") {
				t.Errorf("%s\nis not the same schema as\n%s", text, newer)
			}
		}
	})
}

// repeat joins n copies of a pattern, in which # is the number of the copy, from 1.
func repeat(pattern, separator string, n int) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.ReplaceAll(pattern, "#", fmt.Sprint(i+1))
	}
	return strings.Join(parts, separator)
}

var samples = map[format.Type]string{
	format.Avro:     "{\n\"type\": \"array\",\n\"items\": \"int\"\n}\n",
	format.Protobuf: "syntax = \"proto3\";\n// A comment\nmessage M {}\n",
	format.JSON:     "{\n\"type\": \"object\"\n}\n",
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	for kind, text := range samples {
		plain, saved := parse(t, kind, text), parse(t, kind, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))
		if saved.Text() != plain.Text() || saved.Identity() != plain.Identity() {
			t.Errorf("%q differs from %q", saved.Text(), plain.Text())
		}
		checkForms(t, kind, saved)
	}
}

func TestOnlySchemasOfOneTypeAreCompatible(t *testing.T) {
	for a := range samples {
		for b := range samples {
			got := verdict(parse(t, a, samples[a]), parse(t, b, samples[b]))
			if a == b && got != "" || a != b && got != "schema SCHEMA_TYPE_CHANGED" {
				t.Errorf("%s reads %s: %q", a, b, got)
			}
		}
	}
}

func wantError(t *testing.T, kind format.Type, sources []format.Source, want string) {
	t.Helper()
	if _, err := format.Parse(kind, sources); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.200s: got %.300v, want %q", fmt.Sprint(sources), err, want)
	}
}

func TestLimitsOfAllTypes(t *testing.T) {
	for kind, text := range samples {
		wantError(t, kind, nil, "empty")
		wantError(t, kind, sources("\ufeff \n"), "empty")
		wantError(t, kind, sources("\xff\xfe{\x00"), "not UTF-8")
		wantError(t, kind, sources(text, format.Source{Text: strings.Repeat(" ", format.MaxBytes)}), "exceed 1 MiB")
		wantError(t, kind, sources(text, make([]format.Source, 1001)...), "more than 1000 references")
	}
	wantError(t, "XML", sources("<a/>"), "unsupported type")
}
