package jsonschema

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// grammar generates schemas (@S), their keywords (@K) and values (@V) from few names and numbers, so that they often meet. It leaves
// out the two exceptions of the package's documentation: defaults, and objects in a oneOf.
var grammar = map[string][]string{
	"@S": {`{@K}`, `{@K}`, `{@K,@K}`, `{type:@T,@K}`, `{@K,@K,@K}`, `@L`},
	"@C": {`@S`, `@S`, `@L`, `@L`, `{$ref:"#"}`, `{$ref:@F}`},
	"@L": {`true`, `false`, `{type:@T}`, `{type:@T}`, `{const:@A}`},
	"@K": {
		`type:@T`, `enum:[@V,@A]`, `const:@V`, `minimum:@N`, `maximum:@N`, `@E`, `@E`, `multipleOf:@M`,
		`minLength:@I`, `maxLength:@I`, `pattern:@R`, `minItems:@I`, `maxItems:@I`, `uniqueItems:true`, `items:@C`, `prefixItems:[@C]`,
		`prefixItems:[@C,@C],items:@L`, `contains:@C`, `contains:@L,minContains:@I,maxContains:@I`, `unevaluatedItems:@L,@K`,
		`properties:{@P:@C}`, `properties:{@P:@C,@P:@C},additionalProperties:@L`, `patternProperties:{@R:@C},@K`, `additionalProperties:@C`,
		`properties:{@P:@L},patternProperties:{@R:@L,@R:@L},additionalProperties:@L`, `required:[@P]`, `required:["a"],properties:{a:@C}`,
		`minProperties:@I`, `maxProperties:@I`, `propertyNames:@S`, `dependentRequired:{@P:[@P]}`, `dependentSchemas:{@P:@S}`,
		`unevaluatedProperties:@L,@K`, `unevaluatedProperties:@L,allOf:[{properties:{@P:@L},@K}]`, `allOf:[@S,@S]`, `anyOf:[@S,@S]`,
		`anyOf:[@S,@L,@L]`, `oneOf:[@S,@O]`, `oneOf:[@O,@O,@L]`, `not:@S`, `if:@S,then:@S`, `if:@S,then:@S,else:@S`, `@D`, `@D`, `@D`,
		`allOf:[{$ref:@F}]`, `dependencies:{@P:[@P],@P:@S}`, `unevaluatedItems:@L,contains:@L`, `unevaluatedProperties:@L,anyOf:[@S,{@K}]`,
	},
	"@E": {`exclusiveMinimum:@N`, `exclusiveMaximum:@N`},
	"@H": {`$anchor:"n"`},
	"@Y": {`$id`},
	"@O": {`{@K,type:@U}`, `{const:@A}`},
	"@T": {`@U`, `@U`, `"object"`, `["object","null"]`},
	"@U": {`"null"`, `"boolean"`, `"integer"`, `"number"`, `"string"`, `"array"`, `["string","integer"]`},
	"@V": {`@A`, `@A`, `@A`, `[]`, `[@V]`, `[@V,@A]`, `[@A,@A,@A]`, `{}`, `{@P:@V}`, `{@P:@V}`, `{@P:@V,@P:@A}`},
	"@A": {`null`, `true`, `false`, `""`, `@P`, `@P`, `@N`, `@N`, `@N`},
	"@P": {`"a"`, `"b"`, `"ab"`},
	"@R": {`"^a"`, `"^b"`, `"b$"`},
	"@N": {`-1`, `-0.5`, `0`, `1`, `1.0`, `1.5`, `2`, `3`, `0.15e1`, `20E-1`},
	"@M": {`0.5`, `1`, `2`},
	"@I": {`0`, `1`, `2`},
}

// drafts has the rules that differ between drafts: their own keywords (@D), an anchor (@H), and the keyword for an id (@Y). The common
// rules include keywords that a draft must ignore.
var drafts = []map[string][]string{
	{
		"@Z": {draft4}, "@Y": {`id`}, "@H": {`id:"#n"`}, "@D": append(tuples, `items:{$ref:@F,type:@T}`),
		"@L": {`{}`, `{not:{}}`, `{type:@T}`, `{type:@T}`, `{enum:[@A]}`}, "@O": {`{@K,type:@U}`, `{enum:[@A]}`},
		"@E": {`minimum:@N,exclusiveMinimum:true`, `maximum:@N,exclusiveMaximum:true`, `maximum:@N,exclusiveMaximum:false`},
	},
	{"@Z": {strings.Replace(draft4, "04", "06", 1)}, "@H": {`$id:"#n"`}, "@D": append(tuples, `items:{$ref:@F,type:@T}`)},
	{"@Z": {strings.Replace(draft4, "04", "07", 1)}, "@H": {`$id:"#n"`}, "@D": append(tuples, `items:{$ref:@F,type:@T}`)},
	{"@Z": {draft2019}, "@D": append(tuples, `$ref:@F`, `items:{$recursiveRef:"#"}`, `unevaluatedItems:@L,allOf:[{items:[@L]}]`)},
	{"@Z": {draft2020}, "@D": {`$ref:@F`, `items:{$dynamicRef:"#n"}`, `unevaluatedItems:@L,allOf:[{prefixItems:[@L]}]`}},
}

var tuples = []string{`items:[@C]`, `items:[@C,@C],additionalItems:@L`, `additionalItems:@L,@K`}

const otherName = "other.json"

type generator struct {
	rng   *rand.Rand
	rules map[string][]string
}

func newGenerator(rng *rand.Rand, targets ...string) generator {
	rules := maps.Clone(grammar)
	maps.Copy(rules, drafts[rng.IntN(len(drafts))])
	rules["@F"] = append(targets, `"#/definitions/a"`, `"#/definitions/b~1~0%20c"`, `"#/$defs/a"`, `"#n"`)
	return generator{rng, rules}
}

var symbol = regexp.MustCompile(`@[A-Z]`)

// generate expands the symbols of a text. With edits, some of them get two versions.
func (g generator) generate(text string, depth int, edits bool) string {
	return symbol.ReplaceAllStringFunc(text, func(s string) string {
		if edits && g.rng.IntN(7) == 0 {
			return fmt.Sprintf("<<%s|%s>>", g.generate(s, depth, false), g.generate(s, depth, false))
		}
		if s == "@S" && depth > 3 {
			s = "@L"
		}
		return g.generate(g.rules[s][g.rng.IntN(len(g.rules[s]))], depth+1, edits)
	})
}

// generateDocuments returns a schema with an embedded resource, and a reference, which may have another draft. Both have edits.
func generateDocuments(rng *rand.Rand) (root, other string) {
	const (
		resource = `@K,$defs:{a:@L},definitions:{a:@S,"b/~ c":@L,n:{@H,type:@T}`
		inner    = `,inner:{@Y:"sub/inner.json",` + resource + `}}`
	)
	g := newGenerator(rng, `"other.json"`, `"./other.json#n"`, `"other.json#/definitions/a"`, `"sub/inner.json"`, `"sub/inner.json#n"`)
	local := generator{rng, maps.Clone(g.rules)}
	local.rules["@F"] = []string{`"#/definitions/a"`, `"#/$defs/a"`, `"#n"`, `"../other.json"`}
	root = g.generate(`{@Z`+strings.Repeat("@K,", rng.IntN(3))+resource, 0, true) + local.generate(inner, 2, true) + `}}`
	return root, newGenerator(rng).generate(`{@Z`+resource+`}}`, 2, true)
}

func generateValues(rng *rand.Rand, count int) (texts []string) {
	for len(texts) < count {
		text := expand(generator{rng, grammar}.generate("@V", 0, false))
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return texts
}

func compileWithLibrary(root, other string) (*library.Schema, error) {
	compiler := library.NewCompiler()
	compiler.UseLoader(nil)
	for name, text := range map[string]string{"root.json": root, otherName: other} {
		document, err := library.UnmarshalJSON(strings.NewReader(text))
		if err == nil {
			err = compiler.AddResource(baseURL+name, document)
		}
		if err != nil {
			return nil, err
		}
	}
	return compiler.Compile(baseURL + "root.json")
}

func accepts(judge *library.Schema, text string) bool {
	value, _ := library.UnmarshalJSON(strings.NewReader(text))
	return judge.Validate(value) == nil
}

// parseGenerated returns nil for a schema with a cycle, which we do not evaluate.
func parseGenerated(t *testing.T, root, other string) *Schema {
	s, err := Parse(expand(root), map[string]string{otherName: expand(other)})
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, expand(root), expand(other))
	}
	if errors.Is(s.unusable, errCycle) {
		return nil
	}
	return s
}

func describe(s *Schema) string { return s.Text() + "\n" + otherName + ": " + s.references[otherName] }

// The library judges the original text. It must also give the same verdicts for the identity, because equal identities share an id.
func TestGeneratedSchemasValidateLikeTheLibrary(t *testing.T) {
	const schemas = 300
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	compared := 0
	verdicts := map[bool]int{}
	values := generateValues(rng, 200)
	for range schemas {
		root, other := generateDocuments(rng)
		root, _ = versions(root)
		other, _ = versions(other)
		s := parseGenerated(t, root, other)
		judge, err := compileWithLibrary(expand(root), expand(other))
		if s == nil || err != nil { // the metaschema forbids some repetitions that we tolerate
			continue
		}
		respelled, err := compileWithLibrary(s.Identity(), expand(other))
		if err != nil {
			t.Fatalf("%v\n%s", err, describe(s))
		}
		compared++
		for _, value := range values[rng.IntN(150):][:50] {
			want := accepts(judge, value)
			verdicts[want]++
			got := s.Validate([]byte(value))
			if (got == nil) != want || accepts(respelled, value) != want {
				t.Fatalf("%s: got %v, but the library's verdict is %t\n%s\nidentity: %s", value, got, want, describe(s), s.Identity())
			}
		}
	}
	t.Logf("%d schemas, verdicts %v", compared, verdicts)
	if compared < schemas*3/4 || min(verdicts[true], verdicts[false]) < 5*schemas {
		t.Errorf("only %d schemas were compared, with the verdicts %v", compared, verdicts)
	}
}

// The library's validator is the judge, on the original text.
func TestCompatibleReadersAcceptGeneratedValues(t *testing.T) {
	rng, pairs := rand.New(rand.NewPCG(testseed.Get(t), 0)), 500
	if testing.Short() {
		pairs = 200
	}
	values := generateValues(rng, 200)
	validated := 0
	for range pairs {
		root, other := generateDocuments(rng)
		before, after := versions(root)
		otherBefore, otherAfter := versions(other)
		writer := parseGenerated(t, before, otherBefore)
		reader := parseGenerated(t, after, otherAfter)
		if writer == nil || reader == nil {
			continue
		}
		found := Check(parseGenerated(t, `{title:"new",`+before[1:], otherBefore), writer)
		if len(found) > 0 {
			t.Fatalf("%s\ncannot get a title: %v", describe(writer), found)
		}
		looksUnchanged := writer.root.hasDigest() && writer.root.digest == reader.root.digest // most edits are in unused definitions
		if looksUnchanged && rng.IntN(4) > 0 || len(Check(reader, writer)) > 0 {
			continue
		}
		writerJudge, writerErr := compileWithLibrary(writer.Text(), expand(otherBefore))
		readerJudge, readerErr := compileWithLibrary(reader.Text(), expand(otherAfter))
		for _, value := range values {
			if writerErr != nil || readerErr != nil || !accepts(writerJudge, value) {
				continue
			}
			validated++
			if !accepts(readerJudge, value) {
				t.Fatalf("a compatible reader rejects %s\nwriter: %s\nreader: %s", value, describe(writer), describe(reader))
			}
		}
	}
	t.Logf("%d values", validated)
	if validated < 5*pairs {
		t.Errorf("only %d values were validated", validated)
	}
}
