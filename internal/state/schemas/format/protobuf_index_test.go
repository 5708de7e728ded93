package format_test

import (
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

const (
	mapFirst      = "map<bool, bool> m = 1; message A {} message B {}"
	expandedFirst = "repeated MEntry m = 1; message MEntry { option map_entry = true; bool key = 1; bool value = 2; }" +
		"message A {} message B {}"
)

func TestSpellingsOfAMapDifferIfTheyShiftAnIndex(t *testing.T) {
	file, java := parse(t, format.Protobuf, proto3(mapFirst)), parse(t, format.Protobuf, proto3(expandedFirst))
	python := parse(t, format.Protobuf, serialize(t, file))
	if python.Identity() != java.Identity() || !strings.Contains(python.Normalized(), "message MEntry") {
		t.Errorf("the descriptor is stored as\n%s", python.Normalized())
	}
	files := protocompile.SourceAccessorFromMap(map[string]string{"a": python.Text()})
	if _, err := (&protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: files}}).Compile(t.Context(), "a"); err != nil {
		t.Errorf("a strict compiler cannot read it: %v", err)
	}
	for _, pair := range [][2]*format.Schema{{java, file}, {python, file}, {file, java}} {
		if given, stored := pair[0], pair[1]; given.Identity() == stored.Identity() || given.RewrittenAs(stored) ||
			given.SameInConfluentAs(stored) || verdict(given, stored) != "" {
			t.Errorf("%s\nmust be another version, compatible with\n%s", given.Text(), stored.Text())
		}
	}
	if parse(t, format.Protobuf, java.Normalized()).Identity() != file.Identity() {
		t.Errorf("Java's text is normalized to\n%s", java.Normalized())
	}
}

func TestMessageAt(t *testing.T) {
	for body, wants := range map[string][]string{ // by the nested index
		"message A {} message B {} map<bool, bool> m = 1;": {"M.A", "M.B", "select no message"},
		mapFirst:      {"M.A", "M.A or M.B", "M.B", "select no message"},
		expandedFirst: {"M.MEntry", "M.A", "M.B"},
	} {
		file, err := format.CompileProtobuf(t.Context(), sources(proto3(body)))
		if err != nil {
			t.Fatal(err)
		}
		for index, want := range wants {
			m, err := file.MessageAt([]int64{0, int64(index)})
			if err == nil && string(m.FullName()) != want || err != nil && (len(want) == len("M.A") || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s: index %d selects %v, %v; want %s", body, index, m, err, want)
			}
		}
	}
	wrapper, err := format.CompileProtobuf(t.Context(), sources(`import public "a";`, format.Source{Name: "a", Text: proto3("")}))
	if err != nil {
		t.Fatal(err)
	}
	if m, err := wrapper.MessageAt([]int64{1}); err != nil || m.Name() != "N" {
		t.Errorf("a file that only exports another: %v, %v", m, err)
	}
}

func TestFileThatOnlyExportsAnotherIsCheckedAsThatFile(t *testing.T) {
	wrap := func(body string) *format.Schema {
		s, err := format.Parse(format.Protobuf, sources(`import public "a";`, format.Source{Name: "a", Text: proto3(body)}))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	wrapper := wrap("int32 a = 1;")
	if got := verdict(wrap("string a = 1;"), wrapper); !strings.Contains(got, "FIELD_SCALAR_KIND_CHANGED") {
		t.Errorf("a changed type gives %q", got)
	}
	plain := parse(t, format.Protobuf, proto3("int32 a = 1;"))
	if got := verdict(wrapper, plain) + verdict(plain, wrapper); got != "" {
		t.Errorf("the exported file gives %q", got)
	}
}
