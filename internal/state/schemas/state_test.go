package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// registry applies each change that it plans.
type registry struct {
	*State

	t   *testing.T
	log Log
}

// replayed takes lines of a key, a space and a value. The line's number is its offset.
func replayed(t *testing.T, lines string) *registry {
	var records []Record
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		records = append(records, Record{uint64(len(records)), []byte(key), []byte(value)})
	}
	return &registry{New().Apply(records), t, Log{TopicID: "first", Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}}
}

func (r *registry) commit(records []Record, err error) error {
	if err == nil && len(records) > 0 {
		r.State = r.Apply(append(records, r.Marker(r.log, records)))
	}
	return err
}

func (r *registry) try(q Request) (Version, error) {
	v, records, err := r.Register(r.t.Context(), q, r.log)
	return v, r.commit(records, err)
}

func (r *registry) register(subject, text string, references ...Reference) int32 {
	r.t.Helper()
	v, err := r.try(request(subject, text, references...))
	if err != nil {
		r.t.Fatal(err)
	}
	return v.ID
}

func (r *registry) remove(subject string, permanent bool) error {
	_, records, err := r.DeleteSubject(subject, permanent)
	return r.commit(records, err)
}

func (r *registry) configure(subject, fields string) error {
	change, err := ParseConfig(Object(fields).members())
	if err != nil {
		return err
	}
	return r.commit(r.SetConfig(subject, change, r.log))
}

func (r *registry) compiled() int {
	return len(r.Select(WithDeleted, func(v Version) bool { return v.identity.Load() != nil }))
}

func request(subject, text string, references ...Reference) Request {
	return Request{Subject: subject, Definition: Definition{Text: text, References: references}}
}

func want(t *testing.T, got, expected any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(expected) {
		t.Errorf("got %v, want %v", got, expected)
	}
}

func codeOf[T any](_ T, err error) Code { return CodeOf(err) }

func TestRecordsHaveConfluentsForm(t *testing.T) {
	r := replayed(t, "")
	v, records, err := r.Register(t.Context(), request("a&b", ` "int" `), r.log)
	want(t, err, nil)
	want(t, string(records[0].Key), `{"keytype":"SCHEMA","subject":"a&b","version":1,"magic":1}`)
	want(t, string(records[0].Value), `{"subject":"a&b","version":1,"id":1,"schema":"\"int\"","deleted":false}`)
	want(t, v.GUID, "ef524ea1-b91e-7317-3d93-8ade36c1db32") // from md5sum
	marker := r.Marker(r.log, records)
	want(t, string(marker.Key), `{"keytype":"NOOP","magic":0}`)
	want(t, string(marker.Value), `{"highestId":1,"topicId":"first","time":1767225600}`)
}

const compactedTopic = `
{"keytype":"NOOP","magic":0}
{"keytype":"SCHEMA","subject":"user","version":1,"magic":1} {"id":2,"schema":"[ \"F\" ]","references":` +
	`[{"name":"F","subject":"f","version":3}]}
{"keytype":"SCHEMA","subject":"f","version":3,"magic":1} {"id":1,"schema":"{\"size\":1, \"type\":\"fixed\", \"name\":\"F\"}"}
{"keytype":"SCHEMA","subject":"raced","version":1,"seq":3} {"id":3,"schema":"\"int\"","schemaType":"AVRO","metadata":null}
{"keytype":"SCHEMA","subject":"raced","version":1,"seq":3,"node":1} {"id":3,"schema":"\"long\""}
{"subject":"raced","version":1,"magic":1,"keytype":"SCHEMA"} {"id":3,"schema":"\"int\"","deleted":true}
{"keytype":"SCHEMA","subject":"gone","version":1,"seq":6} {"id":4,"schema":"not a schema"}
{"keytype":"SCHEMA","subject":"gone","version":1,"seq":6}
{"keytype":"SCHEMA","subject":"never","version":1,"magic":1}
{"keytype":"SCHEMA","subject":"cleared","version":1,"magic":1} {"id":5,"schema":"\"null\""}
{"keytype":"SCHEMA","subject":"cleared","version":2,"magic":1} {"id":6,"schema":"\"bytes\""}
{"keytype":"DELETE_SUBJECT","subject":"cleared","magic":0} {"subject":"cleared","version":1}
{"keytype":"CLEAR_SUBJECT","subject":"cleared","magic":0} {"subject":"cleared"}
{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL","alias":null}
{"keytype":"MODE","subject":"f","magic":0} {"subject":"f","mode":"READONLY"}
{"keytype":"SCHEMA","subject":"second","version":1,"magic":1} {"id":6,"schema":"\"float\""}
{"keytype":"SCHEMA","subject":":.other:f","version":1,"magic":1} {"id":7,"schema":"\"int\""}
garbage garbage
{"keytype":"SCHEMA","subject":"torn","version":1,"magic":1} {"id":
{"keytype":"CONFIG","subject":"f","magic":0} {"compatibilityLevel":"NONE","compatibilityPolicy":"major"}`

func TestReplayOfAnotherRegistrysCompactedTopic(t *testing.T) {
	r := replayed(t, compactedTopic)
	want(t, r.Subjects("", Live), "[cleared f second user]")
	want(t, r.Subjects("", OnlyDeleted), "[raced]")
	want(t, []any{r.Config("user").Level, r.Config("f").Level, r.Mode("f")}, "[FULL NONE READONLY]")
	want(t, r.ids[3].Text+r.ids[6].Text, `"int""bytes"`)
	for _, id := range []int32{4, 5, 7} {
		want(t, codeOf(r.ByID(id)), SchemaNotFound)
	}
	problems := []string{"claims id 6", "another context", "malformed key", "malformed value", "compatibilityPolicy"}
	if !slices.EqualFunc(r.Warnings(), problems, strings.Contains) {
		t.Errorf("got %q, want %q", r.Warnings(), problems)
	}
	want(t, r.compiled(), 0)

	want(t, r.register("user", `["F"]`, Reference{"F", "f", Latest}), 2)
	want(t, r.Commits(), 0)
	want(t, r.register("copy", `{"type":"fixed","name":"F","size":1}`), 1)
	want(t, r.register("new", `"double"`), 10_007)

	_, records, err := r.DeleteVersion("raced", 1, true)
	want(t, err, nil)
	var tombstones []string
	for _, record := range records {
		tombstones = append(tombstones, string(record.Key)+string(record.Value))
	}
	want(t, tombstones, []string{
		`{"keytype":"SCHEMA","subject":"raced","version":1,"magic":1}`, `{"keytype":"SCHEMA","subject":"raced","version":1,"seq":3}`,
		`{"subject":"raced","version":1,"magic":1,"keytype":"SCHEMA"}`,
	})
}

func TestInvalidStoredSchemaStaysUsable(t *testing.T) {
	const text = `{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}`
	r := replayed(t, fmt.Sprintf(`{"keytype":"SCHEMA","subject":"s","version":1} {"id":9,"schema":%q}`, " "+text))
	want(t, r.register("s", text), 9)
	want(t, codeOf(r.try(request("other", strings.Replace(text, `"R"`, `"S"`, 1)))), InvalidSchema)
	want(t, codeOf(r.Check(t.Context(), request("other", text), 0)), 0)
	want(t, r.register("other", text), 9)

	// A next version may keep the defect, but not add one.
	want(t, codeOf(r.try(request("s", strings.Replace(text, "]", `,{"name":"b","type":"int","default":"x"}]`, 1)))), InvalidSchema)
	want(t, r.register("s", strings.Replace(text, "]", `,{"name":"b","type":"int","default":0}]`, 1)), 10_010)
}

func TestEqualSchemaIsFoundWithoutCompilingOthers(t *testing.T) {
	for _, tt := range []struct {
		kind          format.Type
		stored, given string
	}{
		{format.Avro, `{"type":"fixed","size":1,"name":"a.b.Order"}`, `{"name":"Order","namespace":"a.b","type":"fixed","size":1}`},
		{format.Avro, `{"type":"fixed","size":1,"name":"\u004frder"}`, `{"type":"fixed","size":1,"name":"Order"}`},
		{format.JSON, `{"title":"x\/y\nz", "type":"object"}`, `{"type":"object","title":"x/y\u000az"}`},
		{format.Protobuf, `package a . b; message M { optional group Xyz = 1 {} }`, `package a.b; /* note */ message M {optional group Xyz=1{}}`},
		{format.Protobuf, `CgFmIgcKBU9yZGVy`, `message Order {}`},
	} {
		const line = `{"keytype":"SCHEMA","subject":"s","version":%d} {"id":%[1]d,"schemaType":%q,"schema":%q}` + "\n"
		r := replayed(t, fmt.Sprintf(line, 1, tt.kind, "{}")+fmt.Sprintf(line, 2, tt.kind, tt.stored))
		v, err := r.try(Request{Subject: "copy", Definition: Definition{Type: tt.kind, Text: tt.given}})
		if err != nil || v.ID != 2 || r.ids[1].identity.Load() != nil {
			t.Errorf("%s: got %+v and %v, with %d versions compiled", tt.given, v.Schema, err, r.compiled())
		}
	}
}

func TestEarlierStateIsUnchanged(t *testing.T) {
	r := replayed(t, "")
	r.register("s", `"int"`)
	before := r.State
	want(t, errors.Join(r.remove("s", false), r.remove("s", true)), nil)
	want(t, before.Subjects("", Live), "[s]")
	want(t, codeOf(before.ByID(1)), 0)
}

func TestCopyOfALogSkipsIDs(t *testing.T) {
	original := replayed(t, "")
	want(t, original.register("a", `"int"`), 1)
	restore := func(from *registry, after time.Duration) *registry {
		return &registry{from.State, t, Log{TopicID: from.log.TopicID + "'", Now: from.log.Now.Add(after)}}
	}
	first := restore(original, time.Minute)
	want(t, first.configure(Global, `{"compatibility":"NONE"}`), nil) // its marker must keep the skip
	want(t, first.register("b", `"long"`), 10_062)
	want(t, first.register("b", `"null"`), 10_063)
	want(t, restore(original, time.Hour).register("b", `"long"`), 13_602)
	want(t, restore(first, -time.Hour).register("b", `"float"`), 20_064)
	want(t, restore(original, math.MaxInt64).register("b", `"long"`), 1<<30+10_002)

	empty := restore(replayed(t, ""), 24*time.Hour)
	empty.log.MayHaveLost = true
	want(t, empty.register("a", `"int"`), 86_401)

	full := replayed(t, `{"keytype":"SCHEMA","subject":"s","version":1} {"id":2147483000,"schema":"\"int\""}`)
	want(t, codeOf(full.try(request("b", `"long"`))), NotPermitted)
}

func TestCopyOfAnImportSkipsFurtherThanTheOriginal(t *testing.T) {
	for _, age := range []time.Duration{0, 24 * time.Hour} {
		r := replayed(t, "")
		r.log.Now = r.log.Now.Add(age)
		want(t, r.commit(r.SetMode(Global, Import, false)), nil)
		want(t, codeOf(r.try(Request{Subject: "a", Definition: Definition{Text: `"int"`}, ID: 1})), 0)
		want(t, r.commit(r.SetMode(Global, ReadWrite, false)), nil)
		standby := &registry{r.State, t, Log{TopicID: "second", Now: r.log.Now}}
		want(t, standby.register("b", `"null"`)-r.register("b", `"long"`), skippedIDs)
	}
}

func TestImportNeverChangesAnID(t *testing.T) {
	r := replayed(t, "")
	r.log.LostByRebuild = true
	imported := func(subject, text string, id, version int32) Code {
		return codeOf(r.try(Request{Subject: subject, Definition: Definition{Text: text}, ID: id, Version: version}))
	}
	want(t, imported("a", `"int"`, 0, 0), NotPermitted)
	want(t, imported("a", `"int"`, 7, 3), NotPermitted)
	want(t, r.commit(r.SetMode(Global, Import, false)), nil)
	want(t, imported("a", `"int"`, 0, 0), NotPermitted)
	for range 2 {
		want(t, imported("a", ` "int"`, 7, 3), 0)
		want(t, imported("a", `"string"`, 5, 1), 0)
		want(t, r.Commits(), 3)
	}
	want(t, r.ids[7].Text, ` "int"`)
	want(t, imported("a", `"long"`, 8, 3), NotPermitted)
	want(t, imported("b", `"long"`, 7, 1), NotPermitted)
	want(t, errors.Join(r.remove("a", false), r.remove("a", true)), nil)
	want(t, imported("b", `"long"`, 7, 1), NotPermitted)
	want(t, imported("b", `"int"`, 7, 1), 0)
	want(t, r.commit(r.SetMode(Global, ReadWrite, false)), nil)
	want(t, r.register("same", `"int"`), 7)
	want(t, r.register("c", `"string"`), 10_008) // the source may have used 8
	want(t, r.register("d", `"null"`), 10_009)
	want(t, codeOf(r.SetMode(Global, Import, false)), NotPermitted)
}

func TestLevels(t *testing.T) {
	// A long reads an int, and a double reads both. The history is a string, and then a long.
	candidates := []string{`"int"`, `"double"`, `["long"]`, `["long","string"]`, `"null"`}
	for level, accepted := range map[Level]string{
		"NONE": "+++++", "BACKWARD": "-+++-", "FORWARD": "+-+--", "FULL": "--+--",
		"BACKWARD_TRANSITIVE": "---+-", "FORWARD_TRANSITIVE": "-----", "FULL_TRANSITIVE": "-----",
	} {
		r := replayed(t, `{"keytype":"CONFIG"} {"compatibilityLevel":"NONE"}`)
		r.register("s", `"string"`)
		r.register("s", `"long"`)
		want(t, r.configure("s", `{"compatibility":"`+string(level)+`"}`), nil)
		for i, text := range candidates {
			_, _, err := r.Register(t.Context(), request("s", text), r.log)
			reasons, _ := r.Check(t.Context(), request("s", text), 0)
			if ok := accepted[i] == '+'; ok != (err == nil) || ok != (len(reasons) == 0) {
				t.Errorf("%s, %s: got %v and %v, want accepted = %t", level, text, err, reasons, ok)
			}
		}
	}
}

func TestReferencedVersionOutlivesItsReferrers(t *testing.T) {
	r, ref := replayed(t, ""), Reference{"F", "f", Latest}
	r.register("f", `{"type":"fixed","name":"F","size":1}`)
	id := r.register("user", `["F"]`, ref)
	want(t, r.ids[id].References, "[{F f 1}]")
	want(t, CodeOf(r.remove("f", false)), Referenced)
	want(t, errors.Join(r.remove("user", false), r.remove("f", false)), nil)
	want(t, codeOf(r.try(request("late", `["F"]`, Reference{"F", "f", 1}))), InvalidSchema)
	want(t, CodeOf(r.remove("f", true)), Referenced)
	want(t, errors.Join(r.remove("user", true), r.remove("f", true)), nil)
}

func TestMetadataAndRulesArePartOfTheIdentity(t *testing.T) {
	r := replayed(t, "")
	for _, tt := range []struct {
		fields string
		id     int32
	}{
		{`"metadata":null`, 1},
		{`"metadata":{"tags":null,"properties":{}},"ruleSet":{"domainRules":[]}`, 1},
		{`"metadata":{"properties":{"a":"1","b":"2"}}`, 2},
		{`"metadata":{"sensitive":null,"properties":{"b":"2","a":"1"}}`, 2},
		{`"ruleSet":{"domainRules":[{"type":"CEL"}]}`, 3},
		{`"ruleSet":{"domainRules":[{"type":"CEL","doc":null}]}`, 3},
	} {
		q := request("s", `"int"`)
		want(t, json.Unmarshal([]byte("{"+tt.fields+"}"), &q), nil)
		if v, err := r.try(q); err != nil || v.ID != tt.id || v.HasRule("CEL") != (tt.id == 3) {
			t.Errorf("%s: got %+v and %v, want id %d", tt.fields, v.Schema, err, tt.id)
		}
	}
}

func TestInterruptedComparisonAssignsNoID(t *testing.T) {
	r := replayed(t, compactedTopic)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := r.Register(ctx, request("copy", `{"type":"fixed","name":"F","size":1}`), r.log)
	want(t, err, context.Canceled)
}

func FuzzReplay(f *testing.F) {
	f.Add(compactedTopic)
	f.Fuzz(func(t *testing.T, lines string) {
		r := replayed(t, lines)
		for _, v := range r.Select(WithDeleted, func(Version) bool { return true }) {
			if schema, _ := r.ByID(v.ID); schema != v.Schema || v.ID > r.HighestID() {
				t.Errorf("%+v: its id names %+v, and the highest is %d", v, schema, r.HighestID())
			}
			r.identify(new(format.Parser), v.Schema)
		}
	})
}

func TestSchemaThatKarapaceRewroteIsFound(t *testing.T) {
	const expanded = "repeated .M.AEntry a = 1; message AEntry { string key = 1; bool value = 2; }"
	file := func(body string) string { return `syntax = "proto3"; message M { ` + body + " }" }
	for _, tt := range []struct {
		stored, given               string
		descriptor, found, existing bool
	}{
		{expanded, "map<string, bool> a = 1 [deprecated = true];", true, true, true},
		{expanded, "map<string, bool> a = 1;", false, true, true},
		{expanded, "map<string, int32> a = 1;", true, false, false},
		{"bool a = 1;", `bool a = 1 [deprecated = true, json_name = "b"];`, true, true, false},
		{"bool a = 1;", "bool a = 1 [deprecated = true];", false, false, false},
		{"bool a = 1 [deprecated = true];", "bool a = 1;", true, false, false},
		{"optional bool b = 2; optional bool a = 1;", "optional bool b = 2; optional bool a = 1; } service S {", true, true, false},
		{"map<bool, bool> a = 1; message A {}", "message A {} map<bool, bool> a = 1;", false, true, true},
		{"message A {} message B {} map<bool, bool> a = 1;", "map<bool, bool> a = 1; message A {} message B {}", false, true, false},
		{"message A {} " + expanded, "map<string, bool> a = 1; message A {}", false, true, false},
		{"message B {} message A {}", "message A {} message B {}", true, false, false},
	} {
		const line = `{"keytype":"SCHEMA","subject":"s","version":1} {"id":9,"schemaType":"PROTOBUF","schema":%q}`
		r := replayed(t, fmt.Sprintf(line, file(tt.stored)))
		q := Request{Subject: "s", Definition: Definition{Type: format.Protobuf, Text: file(tt.given)}}
		if tt.descriptor {
			q.Text, _ = r.Convert(newSchema(0, q.Definition), true) // a failure leaves it empty, which is not registered
		}
		_, missing := r.Lookup(t.Context(), q, Live)
		if v, err := r.try(q); err != nil || (missing == nil) != tt.found || (v.ID == 9) != tt.existing {
			t.Errorf("%+v: the lookup gives %v, and the registration version %d and %v", tt, missing, v.Number, err)
		}
	}
}

func TestLookupSurvivesTheRegistrationOfARewrittenImport(t *testing.T) {
	r := replayed(t, "")
	file := func(subject, body string, references ...Reference) Request {
		q := request(subject, `syntax = "proto3"; `+body, references...)
		q.Type = format.Protobuf
		return q
	}
	for i, tt := range []struct {
		fields string
		code   Code
	}{{"bool a = 1;", 0}, {"bool a = 1 [deprecated = true];", 0}, {"bool a = 1; bool b = 2;", SchemaNotFound}} {
		want(t, codeOf(r.try(file("a", "message A { "+tt.fields+" }"))), 0)
		want(t, codeOf(r.try(file("b", `import "a"; message B { A a = 1; }`, Reference{"a", "a", Latest}))), 0)
		q := file("c", `import "b"; message C { B b = 1; }`, Reference{"b", "b", int32(i + 1)})
		if i == 0 {
			want(t, codeOf(r.try(q)), 0)
		}
		q.Text, _ = r.Convert(newSchema(0, q.Definition), true) // a failure leaves it empty, which is invalid
		want(t, codeOf(r.Lookup(t.Context(), q, Live)), tt.code)
	}
}

func TestNextVersionOfALargeSchemaIsComparedOnlyForCompatibility(t *testing.T) {
	r := replayed(t, "")
	var fields []string
	for i := range 302 {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":"int","default":0}`, i))
		if i >= 300 {
			r.register("s", `{"type":"record","name":"R","fields":[`+strings.Join(fields, ",")+`]}`)
		}
	}
	want(t, r.compiled(), 0)
}
