package format_test

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

const syntax3 = `syntax = "proto3"; `

func proto3(body string) string {
	return syntax3 + "message M { " + body + " } message N {} enum E { ZERO = 0; ONE = 1; }"
}
func proto2(body string) string { return strings.Replace(proto3(body), "proto3", "proto2", 1) }

// symmetric is a change of a message that has the same verdict in both directions.
func symmetric(name, older, newer, verdict string) change {
	return change{name, proto3(older), proto3(newer), verdict, verdict}
}

const expandedMap = "repeated ABEntry a_b = 1; message ABEntry { string key = 1; int32 value = 2; }"

const twoInOneof = "oneof o { int32 a = 1; int32 b = 2; }"

var protobufChanges = []change{
	symmetric("field", "", "int32 a = 1;", ""),
	symmetric("renamed field", "int32 a = 1;", "int32 b = 1;", ""),
	symmetric("option", "int32 a_b = 1;", `int32 a_b = 1 [json_name = "a_b"];`, ""),
	symmetric("presence", "int32 a = 1; int32 b = 2;", "optional int32 a = 1; optional int32 b = 2;", ""),
	symmetric("optional field", "", "optional int32 a = 1;", ""),
	symmetric("kind", "bytes a = 1;", "N a = 1;", "M.a FIELD_KIND_CHANGED"),
	symmetric("list to map", "repeated N a = 1;", "map<string, N> a = 1;", "M.a FIELD_KIND_CHANGED"),
	symmetric("named type", "M a = 1;", "N a = 1;", "M.a FIELD_NAMED_TYPE_CHANGED"),
	{"repeated number", proto3("int32 a = 1;"), proto3("repeated int32 a = 1;"), "", "M.a FIELD_NUMERIC_LABEL_CHANGED"},
	{"repeated enum", proto3("E a = 1;"), proto3("repeated E a = 1;"), "", "M.a FIELD_NUMERIC_LABEL_CHANGED"},
	symmetric("repeated string and message", "string a = 1; N b = 2;", "repeated string a = 1; repeated N b = 2;", ""),
	symmetric("map", "", "map<string, N> a = 1;", ""),
	symmetric("renamed map", "map<string, int32> a = 1;", "map<string, int64> b = 1;", ""),
	symmetric("expanded map", expandedMap, "map<string, int64> a_b = 1;", ""),
	symmetric("removed expanded map", expandedMap, "", ""),
	symmetric("value of an expanded map", expandedMap, "map<string, float> a_b = 1;", "M.ABEntry.value FIELD_SCALAR_KIND_CHANGED"),
	symmetric("map key", "map<string, N> a = 1;", "map<int32, N> a = 1;", "M.AEntry.key FIELD_SCALAR_KIND_CHANGED"),
	symmetric("map value", "map<string, N> a = 1;", "map<string, M> a = 1;", "M.AEntry.value FIELD_NAMED_TYPE_CHANGED"),
	symmetric("enum", "", "enum F { A = 0; }", ""),
	symmetric("enum value", "enum F { A = 0; } F f = 1;", "enum F { A = 0; B = 1; } F f = 1;", ""),
	symmetric("first enum value", "enum F { A = 1; B = 2; }", "enum F { B = 2; A = 1; }", ""),
	symmetric("reordered messages", "message A {} message B {}", "message B {} message A {}", ""),
	{"removed group", proto2("optional group G = 1 {}"), proto2(""), "", ""},
	symmetric("nested field", "message A { float a = 1; }", "message A { double a = 1; }", "M.A.a FIELD_SCALAR_KIND_CHANGED"),
	symmetric("oneof", "", twoInOneof, ""),
	symmetric("renamed oneof", "oneof p { int32 a = 1; int32 b = 2; }", twoInOneof, ""),
	symmetric("one field into a new oneof", "int32 a = 1;", twoInOneof, ""),
	{"oneof field", proto3("oneof o { int32 a = 1; }"), proto3(twoInOneof), "", "M.b ONEOF_FIELD_REMOVED"},
	symmetric("field of a renamed oneof", "oneof p { int32 a = 1; }", twoInOneof, ""),
	{"two fields into a oneof", proto3("int32 a = 1; optional int32 b = 2;"), proto3(twoInOneof), "M.o MULTIPLE_FIELDS_MOVED_TO_ONEOF", ""},
	{"field into an existing oneof", proto3("oneof o { int32 a = 1; } int32 b = 2;"), proto3(twoInOneof),
		"M.o FIELD_MOVED_TO_EXISTING_ONEOF", "M.b ONEOF_FIELD_REMOVED"},
	{"message", proto3(""), proto3("") + "message O {}", "", "O MESSAGE_REMOVED"},
	{"nested message", proto3(""), proto3("message A {}"), "", "M.A MESSAGE_REMOVED"},
	{"package", proto3(""), proto3("") + "package p;", "schema PACKAGE_CHANGED", "schema PACKAGE_CHANGED"},
	{"required field", proto2(""), proto2("required int32 a = 1;"), "M.a REQUIRED_FIELD_ADDED", "M.a REQUIRED_FIELD_REMOVED"},
	{"optional to required", proto2("optional int32 a = 1;"), proto2("required int32 a = 1;"), "M.a REQUIRED_FIELD_ADDED", ""},
	{"group", proto2("message A {} optional A a = 1;"), proto2("optional group A = 1 {}"), "M.a FIELD_KIND_CHANGED", "M.a FIELD_KIND_CHANGED"},
	{"edition", syntax3 + "message M { int32 a = 1; }",
		`edition = "2023"; message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }`, "M.a REQUIRED_FIELD_ADDED", ""},
}

func TestProtobufChanges(t *testing.T) { testChanges(t, format.Protobuf, protobufChanges) }
func FuzzProtobuf(f *testing.F)        { fuzzChanges(f, format.Protobuf, protobufChanges) }

func FuzzProtobufDescriptor(f *testing.F) {
	for _, c := range protobufChanges {
		serialized, _ := parse(f, format.Protobuf, c.newer).Serialized()
		b, _ := base64.StdEncoding.DecodeString(serialized)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := format.Parse(format.Protobuf, sources(base64.StdEncoding.EncodeToString(b))); err == nil {
			checkForms(t, format.Protobuf, s)
		}
	})
}

var scalarGroups = []string{
	"int32 uint32 int64 uint64 bool E", "sint32 sint64", "fixed32 sfixed32", "fixed64 sfixed64", "string bytes", "float", "double",
}

func TestProtobufScalars(t *testing.T) {
	groups := map[*format.Schema]string{}
	for _, group := range scalarGroups {
		for kind := range strings.FieldsSeq(group) {
			groups[parse(t, format.Protobuf, proto3(kind+" a = 1;"))] = group
		}
	}
	for reader := range groups {
		for writer := range groups {
			if got := verdict(reader, writer); (got == "") != (groups[reader] == groups[writer]) {
				t.Errorf("%s reads %s: %q", reader.Text(), writer.Text(), got)
			}
		}
	}
}

func TestProtobufReferences(t *testing.T) {
	const root = syntax3 + `import "a/r.proto"; message Top { M m = 1; }`
	reference := format.Source{Name: "a/r.proto", Text: proto3("int32 a = 1;")}
	older := parse(t, format.Protobuf, root, reference)
	checkForms(t, format.Protobuf, older, reference)
	reference.Text = proto3("string a = 1;")
	if got := verdict(parse(t, format.Protobuf, root, reference), older); got != "M.a FIELD_SCALAR_KIND_CHANGED" {
		t.Errorf("got %q", got)
	}
	moved := format.Source{Name: reference.Name, Text: proto3("int32 a = 1;") + "package q;"}
	if got := verdict(parse(t, format.Protobuf, strings.Replace(root, "M m", "q.M m", 1), moved), older); got != "" {
		t.Errorf("a type that moved to another package: got %q", got)
	}
	path := filepath.Join(t.TempDir(), "r.proto")
	if err := os.WriteFile(path, []byte(reference.Text), 0o600); err != nil {
		t.Fatal(err)
	}
	wantError(t, format.Protobuf, sources(strings.Replace(root, "a/r.proto", path, 1)), "not among its references")
}

func TestBuiltInImports(t *testing.T) {
	for name := range format.BuiltInImports {
		checkForms(t, format.Protobuf, parse(t, format.Protobuf, fmt.Sprintf("import %q;", name)))
	}
}

func descriptor(t *testing.T, text string) string {
	var file descriptorpb.FileDescriptorProto
	if err := prototext.Unmarshal([]byte(text), &file); err != nil {
		t.Fatal(err)
	}
	b, _ := proto.Marshal(&file)
	return base64.StdEncoding.EncodeToString(b)
}

// Inner has index 0, although the printer's own order would put the map's entry first.
func TestProtobufSpellings(t *testing.T) {
	const normal = "syntax = \"proto3\";\npackage p;\nmessage M {\n  Inner first_one = 1;\n  message Inner {\n  }\n" +
		"  map<string, bool> flags = 2;\n}\n"
	generated := descriptor(t, `name: "m.proto" package: "p" syntax: "proto3" message_type { name: "M"
		field { name: "first_one" number: 1 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".p.M.Inner" }
		field { name: "flags" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".p.M.FlagsEntry" }
		nested_type { name: "Inner" }
		nested_type { name: "FlagsEntry" options { map_entry: true }
			field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
			field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_BOOL } } }`)
	const commented = syntax3 + "package p; /* comment */ message M { message Inner {} map<string,bool> flags=2; .p.M.Inner first_one=1; }"
	const explicit = syntax3 + `package p; message M { Inner first_one = 1; repeated .p.M.FlagsEntry flags = 2; message Inner {}
		message FlagsEntry { option map_entry = true; string key = 1; bool value = 2; } }`
	for text, stored := range map[string]string{generated: normal, commented: commented, explicit: explicit} {
		s := parse(t, format.Protobuf, text)
		if s.Text() != stored || s.Normalized() != normal || s.Identity() != parse(t, format.Protobuf, normal).Identity() {
			t.Errorf("%s\nis stored as\n%s\nand normalized to\n%s", text, s.Text(), s.Normalized())
		}
	}
}

var longLine = strings.Repeat(" ", 5000)

func TestProtobufSurvivesPrinting(t *testing.T) {
	for _, text := range []string{
		proto3("message A {} message B {} map<int32, A> z = 9; map<int32, B> y = 1; oneof o { A a = 10; B b = 2; } A c = 5;"),
		proto2(`optional double a = 1 [default = 1e+30]; optional string b = 010 [default = "é\t\"", json_name = "x"];`),
		`import "google/protobuf/descriptor.proto"; message O { optional float f = 1; repeated O o = 2; extensions 5; }
			extend O { optional bytes b = 5; } extend google.protobuf.FileOptions { repeated O o = 5000; }
			option (o) = { f: 0.1 o < f: -inf > o {} [b]: "\xff" }; option (o) = {};`,
		proto2("extensions 1 to 9;") + "extend M { optional group G = 2 {} optional group H = 1 {} } message After {}",
		proto2("message A {} oneof o { bool a = 1; group G = 3 {} group H = 2 {} } message B {}"),
		proto2("optional double a = 1 [default = -0.0];"),
		proto3("message N {} .N outer = 1; N inner = 2;"),
		proto3(`reserved 5, 7 to max; reserved "x";`) + "service S { rpc Call(stream M) returns (N); }",
		proto2(`optional bytes a = 1 [default = "\0\xff"]; optional double b = 2 [default = -inf]; optional E e = 3 [default = ONE];
			message A {} repeated group G = 4 { optional float f = 1 [default = 0.1]; } extensions 9 to 20;`) + "extend M { optional N n = 9; }",
		proto3(`map<int32, N> m = 2; int32 a = 1 [deprecated = true,
			(confluent.field_meta) = { tags: ["a", "b"] params: [{ key: "y" value: "1" }, { key: "x" value: "2" }] }];`) +
			`import public "google/type/date.proto"; import "confluent/meta.proto"; option java_package = "j";`,
	} {
		s := parse(t, format.Protobuf, text)
		checkForms(t, format.Protobuf, s)
		if long := parse(t, format.Protobuf, text+longLine); long.Identity() != s.Identity() {
			t.Errorf("a long line changes\n%s\nto\n%s", s.Identity(), long.Identity())
		}
	}
}

func TestInvalidProtobuf(t *testing.T) {
	// No text can put B between the groups of a oneof.
	renumbered := descriptor(t, `message_type { name: "M" oneof_decl { name: "o" }
		nested_type { name: "G" } nested_type { name: "B" } nested_type { name: "H" }
		field { name: "g" number: 1 label: LABEL_OPTIONAL type: TYPE_GROUP type_name: ".M.G" oneof_index: 0 }
		field { name: "h" number: 2 label: LABEL_OPTIONAL type: TYPE_GROUP type_name: ".M.H" oneof_index: 0 } }`)
	for _, c := range [][2]string{
		{"message {", "<schema>:1:9: syntax error"},
		{proto3("Missing a = 1;"), "unknown type Missing"},
		{proto3("int32 a = 1; int32 b = 1;"), "same tag"},
		{proto3("int32 a = 1; int32 b = 1;") + longLine, "same tag"},
		{proto3("int32 overlap = 1; int32 allow_alias = 1;"), "same tag"},
		{proto3("reserved a;"), "must use string literals"},
		{descriptor(t, `service { name: "S" method { name: "M" } }`), "malformed"},
		{proto3("int32 a = 1; int32 a = 2;"), "M.a is already defined"},
		{proto3("int32 a-b = 1;"), "invalid name"},
		{proto2("int32 a = 1;"), "no label"},
		{proto3("map<string, Missing> a = 1;"), "unknown type Missing"},
		{proto3("enum F { A = 0; A = 1; }"), "distinct names"},
		{proto3(strings.Repeat(`reserved "a";`, 200)), "already reserved"},
		{`edition = "2024";`, "2024"},
		{repeat(`import "#";`, "", 2001), "more than 2000 imports"},
		{strings.Repeat("message M {", 101) + strings.Repeat("}", 101), "100 levels"},
		{`/* " */ // '` + "\n" + `option (a) = "\"//";` + "option (b) = " + strings.Repeat("{a:", 101), "100 levels"},
		{"message " + strings.Repeat("M", 513) + " {}", "exceeds 512 bytes"},
		{proto3(repeat("bool f# = #;", "", 10_001)), "more than 10000 members"},
		{proto3("repeated AEntry a = 1; message AEntry { option map_entry = true; }"), "map entry"},
		{descriptor(t, `message_type { name: "M" field { name: "a" number: 0 label: LABEL_OPTIONAL type: TYPE_BOOL } }`), "tag number"},
		{renumbered, "register the .proto file instead"},
	} {
		wantError(t, format.Protobuf, sources(c[0]), c[1])
	}
}

// randomMessage has up to three fields of few types, so that many pairs are compatible.
func randomMessage(random *rand.Rand, types []string) string {
	var plain, oneof string
	for number := 1; number <= 3; number++ {
		kind := types[random.IntN(len(types))]
		name := fmt.Sprintf(" f%d = %[1]d", number)
		switch random.IntN(9) {
		case 0, 1:
			plain += "optional " + kind + name + ";"
		case 2, 3:
			oneof += kind + name + ";"
		case 4:
			plain += "required " + kind + name + ";"
		case 5:
			plain += "map<int32, " + kind + ">" + name + ";"
		case 6:
			plain += fmt.Sprintf("repeated %s%s [packed = %t];", kind, name, kind != "N" && kind != "string" && kind != "bytes")
		}
	}
	if oneof != "" {
		plain += "oneof o {" + oneof + "}"
	}
	return proto2(plain)
}

// randomValue returns a message with some of the fields. Each is set to its type's equivalent of 1.
func randomValue(t *testing.T, random *rand.Rand, message protoreflect.MessageDescriptor) *dynamicpb.Message {
	m := dynamicpb.NewMessage(message)
	for i := range message.Fields().Len() {
		if f := message.Fields().Get(i); f.Cardinality() == protoreflect.Required || random.IntN(3) > 0 {
			proto.Merge(m, withField(t, f))
		}
	}
	return m
}

func withField(t *testing.T, f protoreflect.FieldDescriptor) *dynamicpb.Message {
	m := dynamicpb.NewMessage(f.ContainingMessage())
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(fieldText(f)), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func fieldText(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return f.TextName() + "{ key: 1 " + fieldText(f.MapValue()) + "}"
	case f.Message() != nil:
		return f.TextName() + "{}"
	case f.Kind() == protoreflect.StringKind, f.Kind() == protoreflect.BytesKind:
		return f.TextName() + `: "1"`
	}
	return f.TextName() + ": 1"
}

func TestAcceptedProtobufReadersReadGeneratedValues(t *testing.T) {
	random, fields := rand.New(rand.NewPCG(testseed.Get(t), 0)), 0
	types := strings.Fields(strings.Join(scalarGroups, " ") + " N")
	var schemas []*format.Schema
	for i := range 150 {
		schemas = append(schemas, parse(t, format.Protobuf, randomMessage(random, types[i%(len(types)-1):][:2])))
	}
	for _, writer := range schemas {
		for _, reader := range schemas {
			if verdict(reader, writer) != "" {
				continue
			}
			written, read := randomValue(t, random, writer.Protobuf.Messages().Get(0)), dynamicpb.NewMessage(reader.Protobuf.Messages().Get(0))
			data, err := proto.Marshal(written)
			if err == nil {
				err = proto.Unmarshal(data, read)
			}
			for f := range written.Range {
				if own := read.Descriptor().Fields().ByNumber(f.Number()); own != nil {
					if fields++; !read.Has(own) || !read.Get(own).Equal(withField(t, own).Get(own)) {
						err = fmt.Errorf("%v was read as %v", written, read)
					}
				}
			}
			if err != nil {
				t.Fatalf("%v\nreader %s\nwriter %s", err, reader.Text(), writer.Text())
			}
		}
	}
	if fields < 300 {
		t.Errorf("only %d fields were read", fields)
	}
}

func TestInvalidTextOfKarapaceIsRepaired(t *testing.T) {
	for stored, original := range map[string]string{
		proto3(`reserved 2, 5 to 7, "a", "b";`): proto3(`reserved 2, 5 to 7; reserved "a", "b";`),
		proto3("enum F { A = 0; B = 0; }"):      proto3("enum F { option allow_alias = true; A = 0; B = 0; }"),
		"option optimize_for = 2;":              "option optimize_for = CODE_SIZE;",
	} {
		if s, err := format.ParseStored(format.Protobuf, sources(stored)); err != nil {
			t.Errorf("%s: %v", stored, err)
		} else if s.Identity() != parse(t, format.Protobuf, original).Identity() {
			t.Errorf("%s: got %s", stored, s.Identity())
		}
		if _, err := format.CompileProtobuf(t.Context(), sources(stored)); err != nil {
			t.Errorf("%s cannot decode: %v", stored, err)
		}
		parse(t, format.Protobuf, `import "a";`, format.Source{Name: "a", Text: stored})
	}
}
