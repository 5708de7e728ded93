package format_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// envelope returns a schema with a field for the message of each of n files. Each file has the fields, and exports its predecessors.
func envelope(n, predecessors int, fields string) []format.Source {
	var references []format.Source
	for i := 1; i <= n; i++ {
		text := syntax3 + "package a.b.c;"
		for j := max(i-predecessors, 1); j < i; j++ {
			text += fmt.Sprintf(`import public "%d";`, j)
		}
		references = append(references, format.Source{Name: fmt.Sprint(i), Text: fmt.Sprintf("%s message E%d { %s }", text, i, fields)})
	}
	return sources(syntax3+"package a.b.c.d;"+repeat(`import "#";`, "", n)+"message M {"+repeat("E# e# = #;", "", n)+"}", references...)
}

// The library's own search does not finish the last shape, in which the number of paths to a file is exponential.
func TestManyProtobufImports(t *testing.T) {
	for _, shape := range [][]format.Source{envelope(1000, 0, ""), envelope(1000, 1, "E1 first = 1;"), envelope(1000, 2, "E1 first = 1;")} {
		if _, err := format.Parse(format.Protobuf, shape); err != nil {
			t.Error(err)
		}
	}
}

func TestInvalidProtobufImports(t *testing.T) {
	a, b := format.Source{Name: "a", Text: `import "b"; message T {}`}, format.Source{Name: "b", Text: "message T {}"}
	wantError(t, format.Protobuf, sources(`import "a"; import "b"; message M { optional T t = 1; }`, b, a), "2 imports define the type T")
	wantError(t, format.Protobuf, sources(`import "a";`, format.Source{Name: "b", Text: `import "a";`}, a), "a imports itself")
}

func TestParserSharesOnlyEqualImports(t *testing.T) {
	var p format.Parser
	version := func(leaf string) *format.Schema {
		s, err := p.Parse(format.Protobuf, sources(`import "b"; message M { optional B b = 1; }`,
			format.Source{Name: "a", Text: "message A { optional " + leaf + " a = 1; }"},
			format.Source{Name: "b", Text: `import "a"; message B { optional A a = 1; }`}))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	imported := func(s *format.Schema) any { return s.Protobuf.Messages().Get(0).Fields().Get(0).Message() }
	first := version("int32")
	if imported(version("int32")) != imported(first) {
		t.Error("an equal import was compiled again")
	}
	if got := verdict(version("string"), first); got != "A.a FIELD_SCALAR_KIND_CHANGED" {
		t.Errorf("after a change in an indirect import: %q", got)
	}
}

func BenchmarkProtobufImports(b *testing.B) {
	for _, predecessors := range []int{0, 1, 30} {
		shape := envelope(1000, predecessors, "string id = 1;")
		b.Run(fmt.Sprint("public=", predecessors), func(b *testing.B) {
			for b.Loop() {
				if _, err := format.Parse(format.Protobuf, shape); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkProtobufTransitiveCheck compares a schema with 500 versions that share 900 KB of imports.
func BenchmarkProtobufTransitiveCheck(b *testing.B) {
	shape := envelope(90, 0, repeat("string field_# = #;", "\n", 440))
	references, root := shape[:90], shape[90].Text
	for b.Loop() {
		var p format.Parser
		var newest *format.Schema
		for version := 501; version > 0; version-- {
			text := strings.TrimSuffix(root, "}") + fmt.Sprintf("bool added = %d; }", 1000+version)
			s, err := p.ParseStored(format.Protobuf, sources(text, references...))
			if err != nil {
				b.Fatal(err)
			}
			if newest == nil {
				newest = s
			}
			if got := verdict(newest, s) + verdict(s, newest); got != "" {
				b.Fatal(got)
			}
		}
	}
}
