package jsonschema

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// grammar generates schemas (@S), their keywords (@K) and values (@V) from few names and numbers, so that they often meet. It leaves
// out the two exceptions of the package's documentation: defaults, and objects in a oneOf.
var grammar = map[string][]string{
	"@S": {`{@K}`, `{@K}`, `{@K,@K}`, `{type:@T,@K}`, `{@K,@K,@K}`, `@L`},
	"@C": {`@S`, `@S`, `@L`, `@L`, `{$ref:"#"}`},
	"@L": {`true`, `false`, `{type:@T}`, `{type:@T}`, `{const:@A}`},
	"@K": {
		`type:@T`, `enum:[@V,@A]`, `const:@V`, `minimum:@N`, `maximum:@N`, `exclusiveMinimum:@N`, `exclusiveMaximum:@N`, `multipleOf:@M`,
		`minLength:@I`, `maxLength:@I`, `pattern:@R`, `minItems:@I`, `maxItems:@I`, `uniqueItems:true`, `items:@C`, `prefixItems:[@C]`,
		`prefixItems:[@C,@C],items:@L`, `contains:@C`, `contains:@L,minContains:@I,maxContains:@I`, `unevaluatedItems:@L,@K`,
		`properties:{@P:@C}`, `properties:{@P:@C,@P:@C},additionalProperties:@L`, `patternProperties:{@R:@C},@K`, `additionalProperties:@C`,
		`properties:{@P:@L},patternProperties:{@R:@L,@R:@L},additionalProperties:@L`, `required:[@P]`, `required:["a"],properties:{a:@C}`,
		`minProperties:@I`, `maxProperties:@I`, `propertyNames:@S`, `dependentRequired:{@P:[@P]}`, `dependentSchemas:{@P:@S}`,
		`unevaluatedProperties:@L,@K`, `unevaluatedProperties:@L,allOf:[{properties:{@P:@L},@K}]`, `allOf:[@S,@S]`, `anyOf:[@S,@S]`,
		`anyOf:[@S,@L,@L]`, `oneOf:[@S,@O]`, `oneOf:[@O,@O,@L]`, `not:@S`, `if:@S,then:@S`, `if:@S,then:@S,else:@S`,
	},
	"@O": {`{@K,type:@U}`, `{const:@A}`},
	"@T": {`@U`, `@U`, `"object"`, `["object","null"]`},
	"@U": {`"null"`, `"boolean"`, `"integer"`, `"number"`, `"string"`, `"array"`, `["string","integer"]`},
	"@V": {`@A`, `@A`, `@A`, `[]`, `[@V]`, `[@V,@A]`, `[@A,@A,@A]`, `{}`, `{@P:@V}`, `{@P:@V}`, `{@P:@V,@P:@A}`},
	"@A": {`null`, `true`, `false`, `""`, `@P`, `@P`, `@N`, `@N`, `@N`},
	"@P": {`"a"`, `"b"`, `"ab"`},
	"@R": {`"^a"`, `"^b"`, `"b$"`},
	"@N": {`-1`, `-0.5`, `0`, `1`, `1.0`, `1.5`, `2`, `3`},
	"@M": {`0.5`, `1`, `2`},
	"@I": {`0`, `1`, `2`},
}

var symbol = regexp.MustCompile(`@[A-Z]`)

// generate expands the symbols of a text. With edits, some of them get two versions.
func generate(rng *rand.Rand, text string, depth int, edits bool) string {
	return symbol.ReplaceAllStringFunc(text, func(s string) string {
		if edits && rng.IntN(7) == 0 {
			return fmt.Sprintf("<<%s|%s>>", generate(rng, s, depth, false), generate(rng, s, depth, false))
		}
		if s == "@S" && depth > 3 {
			s = "@L"
		}
		return generate(rng, grammar[s][rng.IntN(len(grammar[s]))], depth+1, edits)
	})
}

// judgeOf returns the library's verdict on a value, and requires that [Schema.Validate] agrees.
func judgeOf(t *testing.T, s *Schema) func(value any) bool {
	document, _ := decode(s.Text())
	compiler := library.NewCompiler()
	if err := compiler.AddResource(baseURL, document); err != nil {
		t.Fatal(err)
	}
	judge := compiler.MustCompile(baseURL)
	return func(value any) bool {
		want, got := judge.Validate(value), s.Validate([]byte(encode(value)))
		if (want == nil) != (got == nil) {
			t.Fatalf("%s\n%s: got %v, want %v", s.Text(), encode(value), got, want)
		}
		return want == nil
	}
}

// The library's validator is the judge, on the original text.
func TestCompatibleReadersAcceptGeneratedValues(t *testing.T) {
	rng, pairs := rand.New(rand.NewPCG(testseed.Get(t), 0)), 1000
	if testing.Short() {
		pairs = 400
	}
	values := map[string]any{}
	for len(values) < 200 {
		text := expand(generate(rng, "@V", 0, false))
		values[text], _ = decode(text)
	}
	validated := 0
	for range pairs {
		before, after := versions(generate(rng, "{"+draft2020+"@K"+strings.Repeat(",@K", rng.IntN(3))+"}", 0, true))
		writer, reader := mustParse(t, before), mustParse(t, `{title:"new",`+after[1:])
		found := Check(reader, writer)
		if before == after && len(found) > 0 {
			t.Fatalf("%s cannot get a title: %v", before, found)
		} else if before == after || len(found) > 0 {
			continue
		}
		writerAccepts, readerAccepts := judgeOf(t, writer), judgeOf(t, reader)
		for text, value := range values {
			if !writerAccepts(value) {
				continue
			}
			validated++
			if !readerAccepts(value) {
				t.Fatalf("a compatible reader rejects %s\nwriter: %s\nreader: %s", text, writer.Normalized(), reader.Normalized())
			}
		}
	}
	if validated < 5*pairs {
		t.Errorf("only %d values were validated", validated)
	}
}
