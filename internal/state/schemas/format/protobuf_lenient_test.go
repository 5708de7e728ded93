package format_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func serialize(t *testing.T, s *format.Schema) string {
	t.Helper()
	serialized, err := s.Serialized()
	if err != nil {
		t.Fatal(err)
	}
	return serialized
}

func TestProtobufThatOnlyProtocRefuses(t *testing.T) {
	for _, text := range []string{
		proto3(`string a = 1 [(rules).string.email = true, (x) = "\d", (y) = -Infinity];`) + `import "rules.proto"; option (z) = 1;`,
		proto3(`string a = 1 [deprecated = "yes", unknown = 1, default = "x", jstype = JS_STRING];`),
		proto3(`int32 a = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }];`),
		proto3("int32 a = 1; int32 user_id = 2; int32 userId = 3; int32 _a = 4; int32 A = 5;"),
		proto3("F a = 1; enum F { UNKNOWN = 1; unknown = 2; a = 2; } enum G { UNKNOWN = 0; }"),
		proto3("oneof a { int32 a = 1; }"),
		proto3(`int32 a = 1; reserved 1 to 5, 3; reserved "a", "a";`),
		proto3("repeated aEntry a = 1; message aEntry { option map_entry = true; string key = 1; string value = 2; }"),
		proto3("google.protobuf.Any a = 1;") + strings.Repeat(`import "google/protobuf/any.proto";`, 2),
		proto3(".my-db.2024.N a = 1;") + "package my-db.2024;",
	} {
		s := parse(t, format.Protobuf, text)
		if f := s.Protobuf.Messages().Get(0).Fields().ByNumber(1); s.Text() != text || f.Name() != "a" || f.HasDefault() {
			t.Errorf("%s\nis stored as\n%s", text, s.Text())
		}
		if normal := parse(t, format.Protobuf, s.Normalized()); normal.Text() == text || normal.Identity() != s.Identity() {
			t.Errorf("%s\nis normalized to\n%s", text, normal.Text())
		}
		if got := verdict(parse(t, format.Protobuf, serialize(t, s)), s); got != "" {
			t.Errorf("%s: its descriptor differs: %s", text, got)
		}
	}
}

func TestUnresolvedOptionsCountAsText(t *testing.T) {
	identity := func(value string) string {
		return parse(t, format.Protobuf, proto3("option (x) = "+value+";")).Identity()
	}
	written := identity(`{ b: 'x' a { c: 1.50 } d: [1] e: 1 e: 2 }`)
	if written != identity(`{a: {c: 1.5}, b: "x", d: 1, e: [1, 2]}`) || written == identity(`{a: {c: 1.5}, b: "y", d: 1, e: [1, 2]}`) {
		t.Errorf("only the spelling must be ignored in\n%s", written)
	}
}

func TestDescriptorOmitsWhatIsUnresolved(t *testing.T) {
	s := parse(t, format.Protobuf, proto3(`string a = 1 [(rule) = 1, (confluent.field_meta).tags = "PII"];`)+`import "rules.proto";`)
	b, _ := base64.StdEncoding.DecodeString(serialize(t, s))
	var file descriptorpb.FileDescriptorProto
	if err := proto.Unmarshal(b, &file); err != nil {
		t.Fatal(err)
	}
	options := file.MessageType[0].Field[0].Options
	if _, err := protodesc.NewFile(&file, nil); err != nil || options.UninterpretedOption != nil || !strings.Contains(string(b), "PII") {
		t.Errorf("%v: %v", err, &file)
	}
}

func TestTextThatJavaCannotReadIsRewritten(t *testing.T) {
	const edition = "// edition = \"2023\";\nmessage M {\n  optional M a = 1 [features = {message_encoding: DELIMITED}];\n}\n"
	for text, want := range map[string]string{
		`edition = "2023"; message M { M a = 1 [features.message_encoding = DELIMITED]; }`: edition,
		"message M { optional int32 a = 010; }":                                            "optional int32 a = 8;",
		"message M { optional double a = 1 [default = 1e+30]; }":                           "[default = 1e30]",
		`import "google/protobuf/descriptor.proto"; message O { extensions 1; } extend O { optional bool b = 1; }
			extend google.protobuf.FileOptions { optional O o = 5000; } option (o).(b) = true;`: "(o) = {[b]: true}",
		"option (x) = { a < b: 1 > };": "(x) = {a: {b: 1}}",
	} {
		if got := parse(t, format.Protobuf, text).Text(); !strings.Contains(got, want) {
			t.Errorf("%s\nis stored as\n%s", text, got)
		}
	}
	java := parse(t, format.Protobuf, "message M { optional .M a = 1 [features = {\nmessage_encoding: DELIMITED\n}]; }")
	if kind := java.Protobuf.Messages().Get(0).Fields().Get(0).Kind().String(); kind != "group" {
		t.Errorf("without an edition line, the field is a %s", kind)
	}
	if got := parse(t, format.Protobuf, serialize(t, java)); got.Text() != edition || got.Identity() != java.Identity() {
		t.Errorf("the descriptor is stored as\n%s", got.Text())
	}
}

func TestDescriptorMatchesConfluentsText(t *testing.T) {
	const declared = `import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { bool x = 5000; }`
	withOptions := func(options string) *format.Schema {
		return parse(t, format.Protobuf, proto3("bool a = 1 "+options+";")+declared)
	}
	given := parse(t, format.Protobuf, serialize(t, withOptions("[(x) = true, deprecated = true]")))
	stored := withOptions("[deprecated = true]")
	if !given.SameInConfluentAs(stored) || !given.RewrittenAs(stored) || given.SameInConfluentAs(withOptions("")) {
		t.Error("exactly the custom options must be ignored")
	}
	group := parse(t, format.Protobuf, serialize(t, parse(t, format.Protobuf, proto2("optional group G = 1 {}"))))
	if group.RewrittenAs(parse(t, format.Protobuf, proto2("optional G g = 1; message G {}"))) {
		t.Error("a group must not match a message field, which has another encoding")
	}
}

func TestProto2IsNotTakenForAnEdition(t *testing.T) {
	for _, start := range []string{"// edition = \"2023\";\n", "message F { option features.json_format = ALLOW; }"} {
		for body, want := range map[string]string{"required bool a = 1;": "required bool", "optional group G = 1 {}": "group G"} {
			if got := parse(t, format.Protobuf, start+"message M { "+body+" }").Identity(); !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing from\n%s", start, want, got)
			}
		}
	}
	if got := parse(t, format.Protobuf, "// edition = \"2023\";\n"+proto2("")).Protobuf.Syntax().String(); got != "proto2" {
		t.Errorf("despite the syntax statement, the syntax is %s", got)
	}
}

func TestInfinityIsRespelledOnlyAsAValue(t *testing.T) {
	const text = "package a-b; message Infinity { optional double Infinity = 1 [default = -Infinity]; }"
	field := parse(t, format.Protobuf, text).Protobuf.Messages().Get(0).Fields().Get(0)
	if field.FullName() != "a-b.Infinity.Infinity" || field.Default().String() != "-Inf" {
		t.Errorf("%s has the default %v", field.FullName(), field.Default())
	}
}
