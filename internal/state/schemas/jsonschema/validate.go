package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// validatorURL is on a host whose documents the library does not validate against a metaschema. Nothing is fetched from it.
	validatorURL = "https://json-schema.org/printed"
	// maxValidatedSubschemas limits the library's time to compile, which is quadratic.
	maxValidatedSubschemas = 20_000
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
	v, err := s.validator()
	if err != nil {
		return fmt.Errorf("the schema cannot be used for validation: %w", err)
	}
	return v.validate(value, 200_000+10*len(data))
}

// validator bounds the library's validation, which can take exponential time.
type validator struct {
	mu    sync.Mutex
	root  *library.Schema
	steps int // that are left
}

func newValidator(root *node) (*validator, error) {
	p := printer{definitions: map[string]any{}, names: map[*node]string{}, patterns: map[string]*pattern{}}
	document := map[string]any{"allOf": []any{p.print(root)}, "$defs": p.definitions}
	p.hideOldContains()
	if p.subschemas > maxValidatedSubschemas {
		return nil, fmt.Errorf("it uses more than %d subschemas", maxValidatedSubschemas)
	}
	compiler := library.NewCompiler()
	compiler.DefaultDraft(library.Draft2020)
	compiler.AssertFormat()
	compiler.UseLoader(nil) // the default one reads files
	compiler.UseRegexpEngine(func(text string) (library.Regexp, error) { return cmp.Or(p.patterns[text], &pattern{text: text}), nil })
	if err := compiler.AddResource(validatorURL, document); err != nil {
		return nil, err
	}
	compiled, err := compiler.Compile(validatorURL)
	if err != nil {
		return nil, err
	}
	v := &validator{root: compiled}
	for name := range p.definitions {
		definition, err := compiler.Compile(validatorURL + "#/$defs/" + name)
		if err != nil {
			return nil, err
		}
		v.countSteps(definition)
	}
	return v, nil
}

// countSteps uses the format of a subschema, the only callback that precedes the library's recursion and can stop it.
func (v *validator) countSteps(s *library.Schema) {
	format := cmp.Or(s.Format, &library.Format{Validate: func(any) error { return nil }})
	cost := 1 + len(s.AllOf) + len(s.AnyOf) + len(s.OneOf)
	s.Format = &library.Format{Name: format.Name, Validate: func(value any) error {
		v.steps -= cost
		if v.steps < 0 {
			return errValidationSteps
		}
		return format.Validate(value)
	}}
}

func (v *validator) validate(value any, steps int) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.steps = steps
	err := v.root.Validate(value)
	if v.steps < 0 {
		return errValidationSteps
	}
	return firstCause(err)
}

// firstCause reduces the library's tree of errors, which is in map order, to one line about the most deeply nested value.
func firstCause(err error) error {
	tree, ok := errors.AsType[*library.ValidationError](err)
	if !ok {
		return err
	}
	return errors.New(abbreviate(deepestCause(tree).Error()))
}

func deepestCause(tree *library.ValidationError) *library.ValidationError {
	best := tree
	for i, cause := range tree.Causes {
		leaf := deepestCause(cause)
		at, bestAt := leaf.InstanceLocation, best.InstanceLocation
		if i == 0 || len(at) > len(bestAt) || len(at) == len(bestAt) && slices.Compare(at, bestAt) < 0 {
			best = leaf
		}
	}
	return best
}
