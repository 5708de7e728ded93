package jsonschema

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	draft4    = `$schema:"http://json-schema.org/draft-04/schema#",`
	draft2019 = `$schema:"https://json-schema.org/draft/2019-09/schema",`
	draft2020 = `$schema:"https://json-schema.org/draft/2020-12/schema",`

	addedToOpen       = "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
	removedFromClosed = "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"
	requiredAdded     = "REQUIRED_PROPERTY_ADDED"
	narrowed, changed = "TYPE_NARROWED", "TYPE_CHANGED"
)

var (
	bareKey    = regexp.MustCompile(`([{,]\s*)([$\w]+):`)
	edit       = regexp.MustCompile(`(?s)<<(.*?)\|(.*?)>>`)
	shorthands = strings.NewReplacer("STR", `{type:"string"}`, "INT", `{type:"integer"}`, "NUM", `{type:"number"}`, "NULL", `{type:"null"}`,
		"CLOSED", `type:"object",additionalProperties:false`)
)

// expand returns the JSON of a text with shorthands and unquoted keys.
func expand(text string) string { return bareKey.ReplaceAllString(shorthands.Replace(text), `$1"$2":`) }

// versions returns both versions of a text with edits of the form <<old|new>>.
func versions(text string) (before, after string) {
	return edit.ReplaceAllString(text, "$1"), edit.ReplaceAllString(text, "$2")
}

func mustParse(t *testing.T, text string) *Schema {
	t.Helper()
	s, err := Parse(expand(text), nil)
	if err != nil {
		t.Fatalf("%s: %v", abbreviate(text), err)
	}
	return s
}

func tagged(tag, properties string) string {
	return `{type:"object",required:["kind"],properties:{kind:{type:"string",const:"` + tag + `"}` + properties + `}}`
}

// evolutions have the first rule that is violated when the new version reads the old one, and the other way round.
var evolutions = []struct{ name, schema, backward, forward string }{
	{"annotations", `{type:"string"<<|,title:"t",description:"d",default:"x",examples:["y"],"connect.index":1>>}`, "", ""},
	{"boolean schema", `<<false|true>>`, "", narrowed},
	{"type", `<<STR|INT>>`, changed, changed},
	{"integer to number", `<<INT|NUM>>`, "", narrowed},
	{"type list", `{type:["string"<<|,"null">>]}`, "", narrowed},
	{"type list as union", `<<{type:["string","null"]}|{oneOf:[NULL,STR]}>>`, "", ""},
	{"minimum", `{minimum:<<2|1.5>>}`, "", "MINIMUM_INCREASED"},
	{"maximum", `{<<maximum:2|>>}`, "", "MAXIMUM_DECREASED"},
	{"large maximum", `{maximum:<<9223372036854775806|9223372036854775807>>}`, "", "MAXIMUM_DECREASED"},
	{"exclusive minimum", `{<<exclusiveMinimum|minimum>>:0}`, "", "MINIMUM_INCREASED"},
	{"exclusive maximum of draft 4", `{<<` + draft4 + `maximum:2,exclusiveMaximum:true|exclusiveMaximum:2>>}`, "", ""},
	{"integer bounds", `{type:"integer",<<exclusiveMinimum:-3,maximum:-0.5|minimum:-2,maximum:-1>>}`, "", ""},
	{"multipleOf", `{multipleOf:<<0.3|0.1>>}`, "", "MULTIPLE_OF_CHANGED"},
	{"minLength", `{minLength:<<2|1>>}`, "", "MIN_LENGTH_INCREASED"},
	{"maxLength", `{maxLength:<<1|2>>}`, "", "MAX_LENGTH_DECREASED"},
	{"constraints without effect", `{type:"string"<<|,minLength:0,maximum:1,required:["a"]>>}`, "", ""},
	{"pattern removed", `{<<pattern:"^a"|>>}`, "", "PATTERN_CHANGED"},
	{"pattern changed", `{pattern:"^(?!<<a|b>>)"}`, "PATTERN_CHANGED", "PATTERN_CHANGED"},
	{"format", `{` + draft2020 + `type:"string"<<,format:"date"|>>}`, "", ""},
	{"enum", `{enum:["a",<<1|1.0,"b">>]}`, "", "ENUM_NARROWED"},
	{"const", `{<<const:"a"|enum:["b","a"]>>}`, "", "ENUM_NARROWED"},
	{"enum to constraints", `{<<enum:["a","ab"]|type:"string",maxLength:2,pattern:"^a">>}`, "", "ENUM_ADDED"},
	{"enum to lookahead", `{<<enum:["a"]|pattern:"^(?!a)">>}`, "PATTERN_CHANGED", "ENUM_ADDED"},
	{"enum as union", `{<<enum:["a",1]|oneOf:[{const:1},{const:"a"}]>>}`, "", ""},
	{"structured const", `{<<const:{a:[1]}|CLOSED,properties:{a:{items:INT}}>>}`, "", "ENUM_ADDED"},

	{"open model", `{properties:{a:STR<<|,b:INT>>}}`, addedToOpen, ""},
	{"open model, empty schema", `{properties:{a:STR<<|,b:{}>>}}`, "", ""},
	{"closed model", `{CLOSED,properties:{a:STR<<|,b:INT>>}}`, "", removedFromClosed},
	{"closed model, required", `{CLOSED<<|,properties:{b:INT},required:["b"]>>}`, requiredAdded, removedFromClosed},
	{"closed model, default", `{CLOSED<<|,properties:{b:{default:1}},required:["b"]>>}`, "", removedFromClosed},
	{"opened model", `{additionalProperties:<<false|true>>}`, "", "ADDITIONAL_PROPERTIES_REMOVED"},
	{"partially open, wider", `{additionalProperties:INT<<|,properties:{a:NUM}>>}`,
		"", "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"},
	{"partially open, narrower", `{additionalProperties:NUM<<|,properties:{a:INT}>>}`,
		"PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", ""},
	{"covered by a pattern", `{CLOSED,patternProperties:{"^s_":STR,"^i_":INT}<<|,properties:{s_a:STR}>>}`, "", ""},
	{"pattern added", `{CLOSED,patternProperties:{"^s_":STR<<|,"^i_":INT>>}}`, "", "ADDITIONAL_PROPERTIES_REMOVED"},
	{"overlapping pattern added", `{CLOSED,patternProperties:{"^[Aa]":STR<<|,"^ab":INT>>}}`, changed, "ADDITIONAL_PROPERTIES_REMOVED"},
	{"lookahead property", `{CLOSED,properties:{a:STR},patternProperties:{"^(?!a)":<<INT|NUM>>}}`, "", narrowed},
	{"map", `{additionalProperties:<<INT|NUM>>}`, "", narrowed},
	{"required", `{properties:{a:STR}<<,required:["a"]|>>}`, "", requiredAdded},
	{"minProperties", `{minProperties:<<2|1>>}`, "", "MIN_PROPERTIES_INCREASED"},
	{"maxProperties", `{maxProperties:<<1|2>>}`, "", "MAX_PROPERTIES_DECREASED"},
	{"propertyNames", `{propertyNames:{enum:["a"<<|,"b">>]}}`, "", "ENUM_NARROWED"},
	{"dependency list", `{<<dependencies:{a:["b","c"]}|` + draft2019 + `dependentRequired:{a:["b"]}>>}`, "", requiredAdded},
	{"dependency schema", `{dependencies:{a:{properties:{b:<<INT|NUM>>}}}}`, "", narrowed},

	{"items", `{items:<<INT|NUM>>}`, "", narrowed},
	{"minItems", `{minItems:<<2|1>>}`, "", "MIN_ITEMS_INCREASED"},
	{"maxItems", `{maxItems:<<1|2>>}`, "", "MAX_ITEMS_DECREASED"},
	{"uniqueItems", `{uniqueItems:<<true|false>>}`, "", "UNIQUE_ITEMS_ADDED"},
	{"open tuple", `{items:[STR<<|,INT>>]}`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", ""},
	{"closed tuple", `{items:[STR<<|,INT>>],additionalItems:false}`, "", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
	{"partially open tuple", `{items:[STR<<|,NUM>>],additionalItems:INT}`, "", narrowed},
	{"tuple across drafts", `{<<items:[STR],maxItems:1|` + draft2020 + `prefixItems:[STR],items:false>>}`, "", ""},
	{"contains", `{contains:<<INT|NUM>>}`, "", "CONTAINS_CHANGED"},
	{"maxContains", `{` + draft2019 + `maxContains:1,contains:<<INT|NUM>>}`, "CONTAINS_CHANGED", "CONTAINS_CHANGED"},

	{"anyOf", `{anyOf:[<<STR,INT|INT,NULL,STR>>]}`, "", "UNION_NARROWED"},
	{"to oneOf", `<<STR|{oneOf:[INT,STR]}>>`, "", changed},
	{"oneOf to anyOf", `{<<oneOf|anyOf>>:[INT,NUM]}`, "", "ONE_OF_OVERLAPS"},
	{"oneOf with an earlier overlap", `{oneOf:[{type:"string",pattern:"a"},{type:"string",pattern:"b"}<<|,NULL>>]}`, "", "UNION_NARROWED"},
	{"oneOf of event types", `{oneOf:[{type:"object",required:["a"]}<<|,{type:"object",required:["b"]}>>]}`, "", requiredAdded},
	{"oneOf with a catch-all", `{oneOf:[{type:"object",required:["a"]}<<|,{type:"object"}>>]}`, "ONE_OF_OVERLAPS", requiredAdded},
	{"allOf", `{allOf:[STR<<,{maxLength:1}|>>]}`, "", "MAX_LENGTH_DECREASED"},
	{"allOf merged", `{<<allOf:[{properties:{a:STR}},{properties:{b:INT}}]|properties:{a:STR,b:INT}>>}`, "", ""},
	{"not", `{not:<<NUM|INT>>}`, "", "NOT_EXTENDED"},
	{"then", `{if:{required:["a"]},then:{properties:{b:<<INT|NUM>>}},else:{required:["c"]}}`, "", narrowed},
	{"else", `{if:STR,else:<<INT|NUM>>}`, "", narrowed},
	{"if", `{if:{required:["<<a|b>>"]},then:{required:["c"]}}`, requiredAdded, requiredAdded},
	{"unevaluatedProperties", `{` + draft2020 + `allOf:[{properties:{a:STR<<|,b:INT>>}}],unevaluatedProperties:false}`, "", removedFromClosed},
	{"unevaluatedItems", `{` + draft2020 + `allOf:[{prefixItems:[STR]}],unevaluatedItems:<<INT|NUM>>}`, "", narrowed},
	{"unevaluated, changed union", `{` + draft2020 + `anyOf:[{<<|properties:{a:{}}>>}],unevaluatedProperties:false}`,
		"UNSUPPORTED_CHANGE", "UNSUPPORTED_CHANGE"},
	{"unevaluated, equal union", `{` + draft2020 + `properties:{a:{anyOf:[{}],unevaluatedProperties:false},b:<<INT|NUM>>}}`, "", narrowed},

	{"definition extracted", `{items:<<STR|{$ref:"#/definitions/a"},definitions:{a:STR}>>}`, "", ""},
	{"sibling of $ref in draft 7", `{$ref:"#/$defs/a",$defs:{a:STR}<<,maxLength:1|>>}`, "", ""},
	{"sibling of $ref in 2019-09", `{` + draft2019 + `$ref:"#/$defs/a",$defs:{a:STR}<<,maxLength:1|>>}`, "", "MAX_LENGTH_DECREASED"},
	{"recursion", `{properties:{next:{$ref:"#"},value:<<INT|NUM>>}}`, "", narrowed},
	{"recursion after a failed alternative", `{properties:{a:{anyOf:[{$ref:"#/$defs/a"},{type:"object"}]},b:{$ref:"#/$defs/b"}},
		$defs:{a:{type:"object",properties:{b:{$ref:"#/$defs/b"},z:<<INT|NUM>>}},b:{items:{$ref:"#/$defs/a"}}}}`, "", narrowed},
	{"$recursiveRef", `{` + draft2019 + `$recursiveAnchor:true,type:"array",items:<<{$recursiveRef:"#"}|{}>>}`, "", narrowed},
	{"$dynamicRef", `{` + draft2020 + `items:{$dynamicRef:"#a"},$defs:{a:{$dynamicAnchor:"a",allOf:[<<INT|NUM>>]}}}`, "", narrowed},
	{"dynamic scope", `{` + draft2020 + `$ref:"list",$defs:{a:{$dynamicAnchor:"a",allOf:[<<INT|STR>>]},
		list:{$id:"list",items:{$dynamicRef:"#a"},$defs:{a:{$dynamicAnchor:"a"}}}}}`, "UNSUPPORTED_CHANGE", "UNSUPPORTED_CHANGE"},

	{"pydantic: Optional", `{properties:{a:<<STR},required:["a"]|{anyOf:[STR,NULL],default:null}}>>}`, "", changed},
	{"pydantic: nested model", `{$defs:{A:{CLOSED,properties:{a:STR<<|,b:{anyOf:[INT,NULL],default:null}>>}}},
		properties:{a:{anyOf:[{$ref:"#/$defs/A"},NULL],default:null}}}`, "", removedFromClosed},
	{"pydantic: upgrade", `{<<definitions|$defs>>:{A:{enum:["a"]<<|,type:"string">>}},
		properties:{a:{<<allOf:[{$ref:"#/definitions/A"}]|$ref:"#/$defs/A">>,default:"a"}}}`, "", ""},
	{"pydantic: tuple", `{type:"array",prefixItems:[STR,<<INT|NUM>>],minItems:2,maxItems:2}`, "", narrowed},
	{"pydantic: discriminator", `{oneOf:[` + tagged("a", "") + `,` + tagged("b", "") + `<<|,` + tagged("c", "") + `>>]}`,
		"", "UNION_NARROWED"},
	{"pydantic: field of a variant", `{oneOf:[` + tagged("a", ",x:STR") + `,` + tagged("b", ",x:<<INT|NUM>>") + `]}`, "", narrowed},
	{"zod: optional", `<<{anyOf:[{not:{}},STR]}|STR>>`, "", ""},
	{"zod: email", `{` + draft2020 + `CLOSED,properties:{a:{format:"email",pattern:"^(?!\\.).+@"}<<|,b:STR>>}}`, "", removedFromClosed},
	{"Jackson: nullable class", `{CLOSED,properties:{a:{oneOf:[{type:"null",title:"Not included"},{$ref:"#/definitions/A"}]}},
		definitions:{A:{CLOSED,properties:{a:INT<<|,b:{oneOf:[NULL,STR]}>>},required:["a"]}}}`, "", removedFromClosed},
}

func firstRule(found []Violation) string {
	if len(found) == 0 {
		return ""
	}
	return found[0].Rule
}

func TestEvolutions(t *testing.T) {
	for _, e := range evolutions {
		t.Run(e.name, func(t *testing.T) {
			beforeText, afterText := versions(e.schema)
			before, after := mustParse(t, beforeText), mustParse(t, afterText)
			if got := Check(after, before); firstRule(got) != e.backward {
				t.Errorf("backward: got %v, want %q", got, e.backward)
			}
			if got := Check(before, after); firstRule(got) != e.forward {
				t.Errorf("forward: got %v, want %q", got, e.forward)
			}
		})
	}
}

func TestViolationsNameEachField(t *testing.T) {
	before, after := versions(`{CLOSED,properties:{<<"a/b":STR,|>>home:{anyOf:[NULL,{$ref:"#/$defs/A"}]},"größe":{maximum:<<2|1.5>>}},
		$defs:{A:{type:"object",required:["zip"],properties:{zip:<<INT|STR>>}}}}`)
	want := []Violation{
		{"#/properties/größe", "MAXIMUM_DECREASED", "the reader has the maximum 1.5, but the writer has 2"},
		{"#/$defs/A/properties/zip", changed, "the reader expects string, but the writer has integer"},
		{"#/properties/a~1b", removedFromClosed,
			`the writer has the property "a/b", but the reader lacks it and allows no additional properties`},
	}
	if got := Check(mustParse(t, after), mustParse(t, before)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// repeat joins n copies of a text, in which THIS and NEXT are consecutive numbers.
func repeat(n int, text string) string {
	copies := make([]string, n)
	for i := range copies {
		copies[i] = strings.NewReplacer("THIS", fmt.Sprint(i), "NEXT", fmt.Sprint(i+1)).Replace(text)
	}
	return strings.Join(copies, ",")
}

func TestWorkOfChecks(t *testing.T) {
	for name, c := range map[string]struct{ schema, want string }{
		"many properties": {`{CLOSED,properties:{` + repeat(1000, `pTHIS:{oneOf:[NULL,<<INT|NUM>>]}`) + `}}`, ""},
		"large enum":      {`{enum:[` + repeat(10_000, `"vTHIS"`) + `<<,"z"|>>]}`, "ENUM_NARROWED"},
		"one more event":  {`{oneOf:[<<|NULL,>>` + repeat(500, `{CLOSED,properties:{pTHIS:STR}}`) + `]}`, ""},
		"all events":      {`{oneOf:[` + repeat(150, tagged("eTHIS", ",x:<<INT|NUM>>")) + `]}`, ""},
		"shared definitions": {`{$ref:"#/$defs/0",$defs:{60:<<INT|NUM>>,` +
			repeat(60, `THIS:{properties:{a:{$ref:"#/$defs/NEXT"},b:{$ref:"#/$defs/NEXT"}}}`) + `}}`, ""},
		"exponential": {`<<{allOf:[` + repeat(60, `{anyOf:[{required:["aTHIS"]},{required:["bTHIS"]}]}`) + `,{anyOf:[INT]}]}|NUM>>`,
			"TOO_COMPLEX"},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := versions(c.schema)
			if got := Check(mustParse(t, after), mustParse(t, before)); firstRule(got) != c.want {
				t.Errorf("got %v, want %q", got, c.want)
			}
		})
	}
}

func FuzzCheck(f *testing.F) {
	for _, e := range evolutions {
		before, after := versions(e.schema)
		f.Add(expand(before), expand(after), `{"a":[1,"b"]}`)
	}
	f.Fuzz(func(t *testing.T, writerText, readerText, value string) {
		writer, writerErr := ParseStored(writerText, nil)
		reader, readerErr := Parse(readerText, map[string]string{"writer": writerText})
		if writerErr != nil || readerErr != nil {
			return
		}
		found := Check(reader, writer)
		if again := Check(reader, writer); !slices.Equal(found, again) || len(found) > maxViolations {
			t.Fatalf("got %v, and then %v", found, again)
		}
		exempt := func(keyword string) bool { return strings.Contains(reader.Normalized()+writer.Normalized(), keyword) }
		if writer.Validate([]byte(value)) == nil && len(found) == 0 && !slices.ContainsFunc([]string{"default", "oneOf", "format"}, exempt) {
			if err := reader.Validate([]byte(value)); err != nil {
				t.Fatalf("a compatible reader rejects the value: %v", err)
			}
		}
	})
}
