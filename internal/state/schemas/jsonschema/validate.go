package jsonschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"strconv"
	"unicode/utf8"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	maxValidationDepth = 10_000
	cheapSteps         = 8 // the members that count as one step if no subschema applies to them
)

var errValidationSteps = errors.New("the schema is too complex to validate this value")

// Validate checks a JSON document against the schema. It checks formats up to draft 7. A pattern that Go cannot evaluate, such as a
// lookahead, matches every string.
func (s *Schema) Validate(data []byte) error {
	if s.unusable != nil {
		return fmt.Errorf("the schema cannot be used for validation: %w", s.unusable)
	}
	value, err := decode(string(data))
	if err != nil {
		return err
	}
	if err := walk(value, func(string, any, int) error { return nil }); err != nil {
		return err
	}
	v := validator{schema: s, steps: 200_000 + 10*len(data)}
	failed := v.validate(s.root, value, nil)
	if v.steps < 0 {
		return errValidationSteps
	} else if failed != nil {
		return errors.New(abbreviate(fmt.Sprintf("at '%s': %s", failed.pointer, failed.reason)))
	}
	return nil
}

// validator counts its steps, because validation can take exponential time.
type validator struct {
	schema *Schema
	steps  int // that are left
	depth  int
}

// failure is why a part of a value is invalid.
type failure struct{ pointer, reason string }

func failf(format string, args ...any) *failure {
	return &failure{reason: fmt.Sprintf(format, args...)}
}

// evaluated collects the names or indexes of a value's members that subschemas have covered. It is nil unless a keyword needs them.
type evaluated map[string]bool

func (e evaluated) add(key string) {
	if e != nil {
		e[key] = true
	}
}

func (v *validator) validate(n *node, value any, outer evaluated) *failure {
	v.steps--
	v.depth++
	defer func() { v.depth-- }()
	if v.depth > maxValidationDepth {
		v.steps = -1
	}
	if n == nil || v.steps < 0 {
		return nil
	}
	var covered evaluated
	if outer != nil || n.unevaluatedProperties != nil || n.unevaluatedItems != nil {
		covered = evaluated{}
	}
	failed := v.validateScalars(n, value)
	if failed == nil {
		failed = v.validateCombinators(n, value, covered)
	}
	if members, ok := value.(map[string]any); ok && failed == nil {
		failed = v.validateObject(n, members, covered)
	}
	if items, ok := value.([]any); ok && failed == nil {
		failed = v.validateArray(n, items, covered)
	}
	if failed == nil && outer != nil {
		maps.Copy(outer, covered)
	}
	return failed
}

func (v *validator) validateScalars(n *node, value any) *failure {
	switch kind := typeOf(value); {
	case n.values != nil && !n.values.has(string(appendKey(nil, value))):
		return failf("%s is not among the allowed values", encode(value))
	case n.types == 0:
		return failf("the schema allows no value here")
	case n.types&kind == 0:
		return failf("got %v, want %v", kind, n.types)
	case n.metaschema != "":
		return v.validateBuiltIn("$ref", n.metaschema, value)
	}
	switch value := value.(type) {
	case json.Number:
		number := rational(value)
		if n.multipleOf != nil && !new(big.Rat).Quo(number, n.multipleOf).IsInt() {
			return failf("%s is not a multiple of %v", value, bound{value: n.multipleOf})
		}
		return n.validateRange(minimum, bound{value: number})
	case string:
		if n.pattern != nil && !n.pattern.MatchString(value) {
			return failf("%.100q does not match pattern %q", value, n.pattern)
		}
		return cmp.Or(n.validateRange(minLength, countBound(new(utf8.RuneCountInString(value)))), v.validateBuiltIn("format", n.format, value))
	case []any:
		return n.validateRange(minItems, countBound(new(len(value))))
	case map[string]any:
		return n.validateRange(minProperties, countBound(new(len(value))))
	}
	return nil
}

func (n *node) validateRange(lower int, got bound) *failure {
	for kind := lower; kind <= lower+1; kind++ {
		if !got.implies(n.bounds[kind], kind) {
			return failf("%s: got %v, want %v", boundKinds[kind].keyword, got, n.bounds[kind])
		}
	}
	return nil
}

// validateBuiltIn applies one of the library's formats or metaschemas. It ignores an unknown one.
func (v *validator) validateBuiltIn(keyword, name string, value any) *failure {
	if name == "" {
		return nil
	}
	compiled, known := v.schema.builtIns.Load(keyword + name)
	if !known {
		compiled = compileBuiltIn(keyword, name)
		v.schema.builtIns.Store(keyword+name, compiled)
	}
	if s := compiled.(*library.Schema); s != nil && s.Validate(value) != nil {
		return failf("%.100s is not valid %s", encode(value), name)
	}
	return nil
}

func compileBuiltIn(keyword, name string) *library.Schema {
	compiler := library.NewCompiler()
	compiler.DefaultDraft(library.Draft7)
	compiler.UseLoader(nil) // the default one reads files
	compiler.UseRegexpEngine(func(text string) (library.Regexp, error) { return &pattern{text: text}, nil })
	_ = compiler.AddResource(baseURL, map[string]any{keyword: name}) // Compile fails then
	compiled, _ := compiler.Compile(baseURL)
	return compiled
}

func (v *validator) validateCombinators(n *node, value any, covered evaluated) *failure {
	for _, sub := range n.all {
		if failed := v.validate(sub, value, covered); failed != nil {
			return failed
		}
	}
	switch {
	case n.alternatives != nil:
		return v.validateUnion(n, value, covered)
	case n.not != nil && v.validate(n.not, value, nil) == nil:
		return failf("the value matches %s", n.not.path)
	case n.condition == nil:
		return nil
	case v.validate(n.condition, value, covered) == nil:
		return v.validate(n.then, value, covered)
	}
	return v.validate(n.otherwise, value, covered)
}

// validateUnion reports the failure of the alternative that got furthest into the value.
func (v *validator) validateUnion(n *node, value any, covered evaluated) (deepest *failure) {
	var match *node
	for _, alternative := range n.alternatives {
		switch failed := v.validate(alternative, value, covered); {
		case failed != nil:
			if deepest == nil || len(failed.pointer) > len(deepest.pointer) {
				deepest = failed
			}
		case match != nil && n.exclusive:
			return failf("the value matches both %s and %s", match.path, alternative.path)
		case !n.exclusive && covered == nil:
			return nil
		default:
			match = alternative
		}
	}
	if match != nil {
		return nil
	}
	return deepest
}

// validateMember applies a subschema, which may be nil, to a property or an item.
func (v *validator) validateMember(n *node, key string, value any, covered evaluated) *failure {
	if n == nil {
		return nil
	}
	covered.add(key)
	failed := v.validate(n, value, nil)
	if failed != nil {
		failed.pointer = "/" + tokenEscaper.Replace(key) + failed.pointer
	}
	return failed
}

func (v *validator) validateObject(n *node, members map[string]any, covered evaluated) (failed *failure) {
	for _, name := range n.required {
		if _, present := members[name]; !present {
			return failf("missing property '%s'", name)
		}
	}
	v.steps -= len(members) / cheapSteps
	names := sortedKeys(members)
	for i := 0; i < len(names) && failed == nil; i++ {
		failed = v.validateProperty(n, names[i], members, covered)
	}
	return failed
}

func (v *validator) validateProperty(n *node, name string, members map[string]any, covered evaluated) (failed *failure) {
	apply := func(sub *node) {
		if failed == nil {
			failed = v.validateMember(sub, name, members[name], covered)
		}
	}
	property, declared := n.properties[name]
	apply(property)
	for _, p := range n.patterns {
		if p.pattern.MatchString(name) {
			declared = true
			apply(p.schema)
		}
	}
	if !declared {
		apply(n.additional)
	}
	if !covered[name] {
		apply(n.unevaluatedProperties)
	}
	if failed == nil {
		failed = v.validateMember(n.propertyNames, name, name, nil)
	}
	if dependency := n.dependencies[name]; dependency != nil && failed == nil {
		failed = v.validate(dependency, members, covered)
	}
	return failed
}

func (v *validator) validateArray(n *node, items []any, covered evaluated) *failure {
	v.steps -= len(items) / cheapSteps
	matches := 0
	seen := map[string]bool{}
	for i, item := range items {
		key := strconv.Itoa(i)
		failed := v.validateMember(n.item(i), key, item, covered)
		if n.contains != nil && v.validate(n.contains, item, nil) == nil {
			matches++
			covered.add(key)
		}
		if failed == nil && !covered[key] {
			failed = v.validateMember(n.unevaluatedItems, key, item, covered)
		}
		if failed != nil {
			return failed
		}
		if n.unique {
			seen[string(appendKey(nil, item))] = true
		}
	}
	switch {
	case n.unique && len(seen) < len(items):
		return failf("the items are not unique")
	case n.contains != nil && (matches < n.minContains || matches > n.maxContains):
		return failf("%d items match %s", matches, n.contains.path)
	}
	return nil
}
