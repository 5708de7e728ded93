package jsonschema

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestTexts(t *testing.T) {
	s := mustParse(t, "{ title: \"a <b>\",\r\n maximum: 9223372036854775807 }\r\n")
	if got, want := s.Text(), `{"title":"a <b>","maximum":9223372036854775807}`; got != want {
		t.Errorf("Text: got %s, want %s", got, want)
	}
	if got, want := s.Normalized(), `{"maximum":9223372036854775807,"title":"a <b>"}`; got != want {
		t.Errorf("Normalized: got %s, want %s", got, want)
	}
}

func TestRefusedSchemas(t *testing.T) {
	file := filepath.Join(t.TempDir(), "valid.json")
	if err := os.WriteFile(file, []byte(`{}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ schema, want string }{
		"empty":          {``, "invalid JSON"},
		"string":         {`"string"`, "want boolean or object"},
		"unknown type":   {`{properties:{a:{type:"int"}}}`, "/properties/a/type"},
		"pattern":        {`{pattern:"(a"}`, "missing closing )"},
		"missing target": {`{$ref:"#/definitions/a"}`, `"#/definitions/a" not found`},
		"missing name":   {`{$ref:"a.json"}`, `cannot resolve "a.json"`},
		"file":           {`{$ref:"file://` + file + `"}`, "no reference of that name"},
		"file by $id":    {`{$id:"file://` + file + `x",items:{$ref:"valid.json"}}`, "no reference of that name"},
		"depth":          {strings.Repeat(`{items:`, 101) + `{}` + strings.Repeat(`}`, 101), "100 levels"},
		"exponent":       {`{minimum:1e99999999999999999999}`, "400 digits"},
		"subschemas":     {`{allOf:[` + repeat(50_000, `{}`) + `]}`, "50000 subschemas"},
		"values":         {`{enum:[1` + strings.Repeat(",1", 200_000) + `]}`, "200000 JSON values"},
		"long id":        {`{$id:"` + strings.Repeat("a", 2001) + `"}`, "2000 bytes"},
		"long paths":     {`{properties:{` + strings.Repeat("a", 10_000) + `:{allOf:[` + repeat(4000, `{}`) + `]}}}`, "paths"},
		"large pattern":  {`{pattern:"` + strings.Repeat("a{1000}", 200) + `"}`, "instructions"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse(expand(c.schema), nil)
			wantError(t, err, c.want)
		})
	}
}

func TestUnknownMetaschemaIsNotRead(t *testing.T) {
	file := filepath.Join(t.TempDir(), "metaschema.json")
	if err := os.WriteFile(file, []byte(`not JSON`), 0o600); err != nil {
		t.Fatal(err)
	}
	own := `$schema:"file://` + file + `",`
	for _, text := range []string{`{` + own + `items:{type:"string"}}`, `{items:{$id:"a",` + own + `type:"string"}}`} {
		if s := mustParse(t, text); s.Validate([]byte(`["a"]`)) != nil || s.Validate([]byte(`[1]`)) == nil {
			t.Errorf("%s does not validate as draft 7", text)
		}
	}
}

func TestFragmentThatIsInlinedTwice(t *testing.T) {
	for _, id := range []string{`$id:"/fragment/user/1.0.0"`, `$id:"urn:test:user"`, `$id:"user.json#"`} {
		user := func(kind string) string {
			return `{` + id + `,definitions:{n:{$id:"#n",type:"` + kind + `"}},properties:{name:{$ref:"#/definitions/n"}}}`
		}
		page := func(kind string) *Schema {
			return mustParse(t, `{$id:"/page/1.0.0",properties:{editor:`+user("string")+`,reviewer:`+user(kind)+`}}`)
		}
		if err := page("number").Validate([]byte(`{"editor":{"name":"a"},"reviewer":{"name":1}}`)); err != nil {
			t.Errorf("%s: %v", id, err)
		}
		if same, changed := Check(page("string"), page("string")), Check(page("number"), page("string")); len(same) > 0 || len(changed) != 1 {
			t.Errorf("%s: violations without a change: %v; with one: %v", id, same, changed)
		}
	}
	mustParse(t, `{properties:{a:{$id:"#label"},b:{$id:"#label"}}}`)
}

func TestReferences(t *testing.T) {
	for _, c := range []struct{ id, target, name string }{
		{"", "a.json", "a.json"},
		{"", "./a.json", "a.json"},
		{"", "../common/a.json#/definitions/a", "../common/a.json"},
		{"", "a.json#/definitions/a", "a.json#/definitions/a"},
		{"", "100% 注文", "100% 注文"},
		{"", "urn:test:a", "known by its id"},
		{"urn:test:root", "a.json", "a.json"},
		{"test://schemas/root.json", "a.json", "test://schemas/a.json"},
		{"test://schemas/root.json", "test://schemas/a.json", "a.json"},
	} {
		t.Run(c.id+" "+c.target, func(t *testing.T) {
			with := func(leaf string) *Schema {
				s, err := Parse(expand(`{$id:"`+c.id+`",items:{$ref:"`+c.target+`"}}`), map[string]string{
					c.name: expand(`{$id:"urn:test:a",allOf:[{$ref:"#/definitions/a"}],definitions:{a:{$ref:"leaf"}}}`), "leaf": expand(leaf),
				})
				if err != nil {
					t.Fatal(err)
				}
				return s
			}
			if got := Check(with("NUM"), with("INT")); len(got) > 0 {
				t.Errorf("widened: %v", got)
			}
			if got := Check(with("INT"), with("NUM")); firstRule(got) != narrowed || got[0].Path != "leaf#" {
				t.Errorf("narrowed: %v", got)
			}
		})
	}
}

func TestStoredSchemas(t *testing.T) {
	for text, want := range map[string]string{
		`{type:"integer",required:true,multipleOf:0,description:null}`: "",
		`{type:"integer",$schema:"urn:test:custom"}`:                   "",
		`{type:"string",required:true}`:                                changed,
		`{$ref:"missing.json"}`:                                        "UNSUPPORTED_CHANGE",
	} {
		s, err := ParseStored(expand(text), nil)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got, err := Check(mustParse(t, "NUM"), s), s.Validate([]byte("1")); firstRule(got) != want || (err == nil) != (want == "") {
			t.Errorf("%s: got %v and %v, want %q", text, got, err, want)
		}
	}
}

func TestValidate(t *testing.T) {
	s := mustParse(t, `{properties:{a:{anyOf:[NULL,{items:INT}]},b:{pattern:"^(?!x)"},c:{pattern:"^\\u00e4$"},d:{format:"date"}}}`)
	for value, want := range map[string]string{
		`{a:[1],b:"y",c:"ä",d:"2020-01-01"}`: "",
		`{a:[1,"2"]}`:                        "at '/a/1': got string, want integer",
		`{c:"a"}`:                            "does not match pattern",
		`{d:"today"}`:                        "not valid date",
		`{a:[1e9999999]}`:                    "400 digits",
		`{`:                                  "invalid JSON",
	} {
		wantError(t, s.Validate([]byte(expand(value))), want)
	}
}

func TestContainsEvaluatesItemsOnlySinceDraft2020(t *testing.T) {
	for _, contains := range []string{`contains:INT`, `allOf:[{contains:INT,maxContains:1}]`} {
		older := mustParse(t, `{`+draft2019+contains+`,unevaluatedItems:{maximum:5}}`)
		newer := mustParse(t, `{`+draft2020+contains+`,unevaluatedItems:{maximum:5}}`)
		wantError(t, older.Validate([]byte(`[1]`)), "")
		wantError(t, older.Validate([]byte(`[9]`)), "maximum")
		wantError(t, newer.Validate([]byte(`[9]`)), "")
		if older.Validate([]byte(`["a"]`)) == nil || len(Check(older, newer)) == 0 {
			t.Errorf("%s: draft 2019-09 ignores it, or reads all data of 2020-12", contains)
		}
	}
}

func TestValidationIsBounded(t *testing.T) {
	s := mustParse(t, `{items:{$ref:"#/$defs/0"},$defs:{60:INT,`+repeat(60, `THIS:{allOf:[{$ref:"#/$defs/NEXT"},{$ref:"#/$defs/NEXT"}]}`)+`}}`)
	if err := s.Validate([]byte("[1]")); !errors.Is(err, errValidationSteps) {
		t.Errorf("got %v", err)
	}
	wantError(t, s.Validate([]byte("[]")), "")
}
