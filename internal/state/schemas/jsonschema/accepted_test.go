package jsonschema

import (
	"strings"
	"testing"
)

// Each schema is one that Confluent's registry accepts, with a value that it allows and one that it does not.
func TestSchemasThatBreakTheMetaschema(t *testing.T) {
	for name, c := range map[string]struct{ schema, valid, invalid string }{
		"repeated entries":      {`{type:["object","object"],required:["a","a"],enum:[{a:1},{a:1}]}`, `{a:1}`, `{}`},
		"empty lists":           {`{` + draft4 + `type:"object",required:[],oneOf:[],allOf:[],items:[]}`, `{}`, `1`},
		"dependency of draft 3": {`{` + draft2020 + `type:"object",dependencies:{a:"b"}}`, `{}`, `1`},
		"annotations":           {`{type:"string",examples:"a",$comment:5}`, `"a"`, `1`},
		"labels as ids":         {`{` + draft2020 + `items:{$id:"#/items",type:"string"}}`, `["a"]`, `[1]`},
		"unused definition":     {`{type:"string",definitions:{a:{type:"int"}}}`, `"a"`, `1`},
		"$defs or definitions":  {`{$ref:"#/$defs/a",definitions:{a:STR}}`, `"a"`, `1`},
		"unescaped pointer":     {`{$ref:"#/definitions/a+b~",definitions:{"a b~":STR}}`, `"a"`, `1`},
		"pointer below an id":   {`{items:{$id:"item",items:{$ref:"#/definitions/a"}},definitions:{a:STR}}`, `[["a"]]`, `[[1]]`},
		"a brace too many":      {`{type:"string"}}`, `"a"`, `1`},
		"use of a metaschema":   {`{items:{$ref:"http://json-schema.org/draft-07/schema#"}}`, `[STR]`, `[{type:1}]`},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustParse(t, c.schema)
			if err := s.Validate([]byte(expand(c.valid))); err != nil || s.Validate([]byte(expand(c.invalid))) == nil {
				t.Errorf("the valid value gives %v, or the invalid one passes", err)
			}
			if found := Check(mustParse(t, `{title:"new",`+s.Text()[1:]), s); len(found) > 0 {
				t.Errorf("it cannot get a title: %v", found)
			}
			if len(Check(s, mustParse(t, `{}`))) == 0 {
				t.Error("it reads any value")
			}
		})
	}
}

func TestCycleIsAcceptedButNotEvaluated(t *testing.T) {
	s := mustParse(t, `{anyOf:[{$ref:"#"}]}`)
	wantError(t, s.Validate([]byte("1")), "refers to itself")
	if got := Check(s, mustParse(t, `{}`)); firstRule(got) != "UNSUPPORTED_CHANGE" {
		t.Errorf("got %v", got)
	}
}

// Each $ref resolves against the id of the root, so a long one would make the work quadratic.
func TestLongIDOfAnotherDraftIsIgnored(t *testing.T) {
	for length, found := range map[int]bool{10: true, maxIDBytes: false} {
		base := "http://example.com/" + strings.Repeat("a", length) + "/"
		_, err := Parse(`{"id":"`+base+`root","items":{"$ref":"item"}}`, map[string]string{base + "item": `{}`})
		if (err == nil) != found {
			t.Errorf("an id of %d bytes: %v", len(base), err)
		}
	}
}
