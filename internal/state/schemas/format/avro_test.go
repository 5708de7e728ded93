package format_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/avrotest"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

func record(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func field(name, kind string) string     { return fmt.Sprintf(`{"name":%q,"type":%s}`, name, kind) }
func with(object, members string) string { return object[:len(object)-1] + "," + members + "}" }
func enum(symbols string) string         { return `{"type":"enum","name":"E","symbols":[` + symbols + `]}` }
func withDefault(kind, value string) string {
	return record("R", with(field("a", kind), `"default":`+value))
}

const noDefault = "R.a READER_FIELD_MISSING_DEFAULT_VALUE"

var intField = field("a", `"int"`)

var avroChanges = []change{
	{"field with a default", record("R"), withDefault(`"int"`, "0"), "", ""},
	{"field without a default", record("R"), record("R", intField), noDefault, ""},
	{"nullable field without a default", record("R"), record("R", field("a", `["null","int"]`)), noDefault, ""},
	{"nullable field with a default", record("R"), withDefault(`["null","int"]`, "null"), "", ""},
	{"changed default", withDefault(`"long"`, "9007199254740992"), withDefault(`"long"`, "9007199254740993"), "", ""},
	{"documentation", record("R"), with(record("R"), `"doc":"d"`), "", ""},
	{"reordered fields", record("R", intField, field("b", `"null"`)), record("R", field("b", `"null"`), intField), "", ""},
	{"field alias", record("R", intField), record("R", with(field("b", `"int"`), `"aliases":["a"]`)), "", noDefault},
	{"ambiguous alias", record("R", intField, field("b", `"int"`)), record("R", with(field("b", `"int"`), `"aliases":["a"]`)),
		"R.b AMBIGUOUS_ALIAS", noDefault},
	{"renamed record", record("R"), record("S"), "schema NAME_MISMATCH", "schema NAME_MISMATCH"},
	{"changed namespace", record("m.R"), record("n.R"), "", ""},
	{"record alias", record("n.R"), with(record("n.S"), `"aliases":["R"]`), "", "schema NAME_MISMATCH"},
	{"alias without a namespace", record("R"), with(record("n.S"), `"aliases":[".R"]`), "", "schema NAME_MISMATCH"},
	{"alias in another namespace", record("m.R"), with(record("n.S"), `"aliases":["R"]`), "schema NAME_MISMATCH", "schema NAME_MISMATCH"},
	{"symbol", enum(`"A"`), enum(`"B","A"`), "", "E MISSING_ENUM_SYMBOLS"},
	{"symbol with a default", with(enum(`"A"`), `"default":"A"`), enum(`"B","A"`), "", ""},
	{"size", `{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":2}`, "F FIXED_SIZE_MISMATCH", "F FIXED_SIZE_MISMATCH"},
	{"items", `{"type":"array","items":"int"}`, `{"type":"array","items":"long"}`, "", "schema TYPE_MISMATCH"},
	{"values", `{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, "", "schema TYPE_MISMATCH"},
	{"array to map", `{"type":"array","items":"int"}`, `{"type":"map","values":"int"}`, "schema TYPE_MISMATCH", "schema TYPE_MISMATCH"},
	{"to a union", `"int"`, `["null","int"]`, "", "schema TYPE_MISMATCH"},
	{"from a union", `["int","long"]`, `"double"`, "", "schema MISSING_UNION_BRANCH"},
	{"branch", `["null","int"]`, `["string","int","null"]`, "", "schema MISSING_UNION_BRANCH"},
	{"within a branch", `["null",` + record("R") + "]", `["null",` + record("R", intField) + "]", noDefault, ""},
	{"decimal scale", `{"type":"bytes","logicalType":"decimal","precision":5,"scale":1}`,
		`{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`, "", ""},
	{"recursion", record("R", field("next", `["null","R"]`), intField), record("R", field("next", `["null","R"]`), field("a", `"long"`)),
		"", "R.a TYPE_MISMATCH"},
}

func TestAvroChanges(t *testing.T) { testChanges(t, format.Avro, avroChanges) }
func FuzzAvro(f *testing.F)        { fuzzChanges(f, format.Avro, avroChanges) }

func TestAvroPromotions(t *testing.T) {
	types := strings.Fields("null boolean int long float double bytes string")
	allowed := strings.Fields("int>long int>float int>double long>float long>double float>double string>bytes bytes>string")
	for _, writer := range types {
		for _, reader := range types {
			got := verdict(parse(t, format.Avro, `"`+reader+`"`), parse(t, format.Avro, `"`+writer+`"`))
			if want := reader == writer || slices.Contains(allowed, writer+">"+reader); want != (got == "") {
				t.Errorf("%s reads %s: %q", reader, writer, got)
			}
		}
	}
}

// Inner is compatible only if R is. R fails as the first branch of a union whose second branch succeeds.
func TestAvroRecursionKeepsNoFailedAssumption(t *testing.T) {
	inner := field("inner", record("Inner", field("back", `["null","R"]`)))
	writer := record("Top", field("x", record("R", inner)), field("y", `"Inner"`))
	reader := record("Top", field("x", "["+record("R", inner, intField)+","+record("n.R")+"]"), field("y", `"Inner"`))
	if got := verdict(parse(t, format.Avro, reader), parse(t, format.Avro, writer)); got != noDefault {
		t.Errorf("got %q", got)
	}
}

func TestAvroSpellings(t *testing.T) {
	const normal = `{"name":"R","namespace":"n","type":"record","aliases":["P","Q"],"fields":[` +
		`{"name":"a","type":"double","default":1.5},{"name":"b","type":["null","R"]}],"x":{"y":1,"z":2}}`
	s := parse(t, format.Avro, `{"x": {"z": 2, "y": 1}, "type": "record", "name": "n.R", "aliases": ["n.Q", "P"], "doc": null, "fields": [
		{"default": 15.0e-1, "type": {"type": "double", "doc": "d"}, "name": "\u0061", "order": "ascending", "aliases": []},
		{"name": "b", "type": ["null", "n.R"]}]}`)
	if s.Normalized() != normal || s.Identity() != parse(t, format.Avro, normal).Identity() || !strings.HasPrefix(s.Text(), `{"x":{"z":2,`) {
		t.Errorf("normalized %s, stored %s", s.Normalized(), s.Text())
	}
}

func TestAvroReferences(t *testing.T) {
	root := record("Top", field("r", `"R"`))
	older := parse(t, format.Avro, root, format.Source{Name: "R", Text: record("R")})
	newer := parse(t, format.Avro, root, format.Source{Name: "R", Text: record("R", intField)})
	if backward, forward := verdict(newer, older), verdict(older, newer); backward != noDefault || forward != "" {
		t.Errorf("got %q and %q", backward, forward)
	}
	wantError(t, format.Avro, sources(root), `unknown type "R"`)
	wantError(t, format.Avro, sources(root, format.Source{Name: "R", Text: "message R {}"}), "reference R: invalid JSON")
}

func TestAvroDefaults(t *testing.T) {
	for _, c := range []struct{ kind, valid, invalid string }{
		{`"null"`, "null", `"null"`}, {`"boolean"`, "false", "0"}, {`"int"`, "-2147483648", "2147483648"}, {`"long"`, "2147483648", "1.5"},
		{`"float"`, "1", "true"}, {`"double"`, `"NaN"`, `"x"`}, {`"string"`, `""`, "null"}, {`"bytes"`, `"\u00ff"`, "[]"},
		{enum(`"A"`), `"A"`, "0"}, {`["int","null"]`, "null", `""`}, {record("S", intField), `{"a":1}`, "{}"},
		{`{"type":"array","items":"int"}`, "[1]", "[null]"}, {`{"type":"map","values":"int"}`, `{"k":1}`, `{"k":null}`},
	} {
		parse(t, format.Avro, withDefault(c.kind, c.valid))
		wantError(t, format.Avro, sources(withDefault(c.kind, c.invalid)), "R.a: the default "+c.invalid)
	}
}

func TestAvroThatOnlyOtherRegistriesAccept(t *testing.T) {
	for text, want := range map[string]string{
		withDefault(`"string"`, "null"):    "the default null",
		with(enum(`"A"`), `"default":"B"`): "not one of its symbols",
		record("my-app.R"):                 `invalid name "my-app"`,
		record("R", field("1st", `"int"`)): `invalid name "1st"`,
		enum(`"a b"`):                      `invalid name "a b"`,
	} {
		wantError(t, format.Avro, sources(text), want)
		if s, err := format.ParseStored(format.Avro, sources(text)); err != nil || verdict(s, s) != "" {
			t.Errorf("%s: %v", text, err)
		}
		parse(t, format.Avro, `"int"`, format.Source{Name: "stored", Text: text})
	}
}

func TestInvalidAvro(t *testing.T) {
	twoWays := record("A", field("x", `["A",`+record("B", field("x", `["A","B"]`))+"]"))
	for _, c := range [][2]string{
		{`{`, "invalid JSON"},
		{`"int" "int"`, "text follows"},
		{`7`, "a type must be"},
		{`{"type":"record","name":"R"}`, `"fields" is missing`},
		{record("R", `{"name":"a"}`), `"type" is missing`},
		{enum("1"), `"symbols" is missing or invalid`},
		{record("R", intField, intField), "duplicate"},
		{record("R", field("a", record("R"))), "duplicate"},
		{`["int","int"]`, "duplicate"},
		{`{"type":"fixed","name":"F","size":-1}`, "size"},
		{record(strings.Repeat("n", 513)), "exceeds 512 bytes"},
		{strings.Repeat(`{"type":"array","items":`, 101) + `"int"` + strings.Repeat("}", 101), "100 levels"},
		{"[" + repeat(record("R#"), ",", 10_001) + "]", "10000 named types"},
		{withDefault(twoWays, strings.Repeat(`{"x":`, 60)+"1"+strings.Repeat("}", 60)), "too complex"},
	} {
		wantError(t, format.Avro, sources(c[0]), c[1])
	}
}

func TestAvroCheckIsBounded(t *testing.T) {
	union := func(branch string) *format.Schema {
		s, err := format.ParseStored(format.Avro, sources("["+repeat(branch, ",", 2000)+"]"))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	if largest := union(record("R#", intField)); verdict(largest, largest) != "" {
		t.Errorf("distinct names: %s", verdict(largest, largest))
	}
	if got := verdict(union(record("n#.R", intField)), union(record("n#.R"))); got != "schema TOO_COMPLEX" {
		t.Errorf("names that all match: %s", got)
	}
}

func TestAcceptedAvroReadersReadGeneratedValues(t *testing.T) {
	random, read := rand.New(rand.NewPCG(testseed.Get(t), 0)), 0
	for range 600 {
		readerText, writerText := avrotest.Pair(random)
		reader, writer := parse(t, format.Avro, readerText), parse(t, format.Avro, writerText)
		if verdict(reader, writer) != "" || hasRivalBranches(reader.Avro, map[*format.AvroType]bool{}) {
			continue
		}
		checkForms(t, format.Avro, reader)
		resolved, err := resolveWithLibrary(readerText, writerText)
		if err != nil && strings.Contains(err.Error(), "collides with another field") { // unlike Java, it cannot parse such aliases
			continue
		}
		for i := 0; i < 10 && err == nil; i++ {
			if data, ok := avrotest.Value(random, writer.Avro); ok {
				_, err = resolved.Decode(data, new(any))
				read++
			}
		}
		if err != nil {
			t.Errorf("%v\nreader %s\nwriter %s", err, readerText, writerText)
		}
	}
	if read < 1000 {
		t.Errorf("only %d values were read", read)
	}
}

func resolveWithLibrary(readerText, writerText string) (*avro.Schema, error) {
	physical := strings.NewReplacer("logicalType", "ignored") // unlike Java, it compares decimals
	reader, readerErr := avro.Parse(physical.Replace(readerText))
	writer, writerErr := avro.Parse(physical.Replace(writerText))
	if err := errors.Join(readerErr, writerErr); err != nil {
		return nil, err
	}
	return avro.Resolve(writer, reader)
}

// hasRivalBranches reports whether a union has two branches of one kind, which can both match a writer's name. Java's checker and ours
// accept the union if either can read the data, but a decoder may choose the other.
func hasRivalBranches(t *format.AvroType, seen map[*format.AvroType]bool) (found bool) {
	if t == nil || seen[t] {
		return false
	}
	seen[t] = true
	kinds := map[string]bool{}
	for _, branch := range t.Branches {
		found = found || kinds[branch.Kind] || hasRivalBranches(branch, seen)
		kinds[branch.Kind] = true
	}
	for _, f := range t.Fields {
		found = found || hasRivalBranches(f.Type, seen)
	}
	return found || hasRivalBranches(t.Element, seen)
}

func TestAvroWithCommentsOrAnInvalidDecimal(t *testing.T) {
	const plain = `{"type":"record","name":"R","doc":"a \" // b /* c","fields":[{"name":"a","type":` +
		`{"type":"bytes","logicalType":"decimal","precision":10,"scale":-2}}]}`
	commented := "/* A \"header. **/\n" + strings.Replace(plain, `[`, "[ // {\"name\":\"old\"},\n", 1) + " // the end"
	for _, text := range []string{plain, commented} {
		if s, err := format.Parse(format.Avro, sources(text)); err != nil || s.Text() != plain {
			t.Errorf("%s: %v", text, err)
		}
	}
	wantError(t, format.Avro, sources(plain+"/*/"), "invalid JSON")
}
