package jsonschema

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	library "github.com/santhosh-tekuri/jsonschema/v6"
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
	return s.validator.validate(value, 200_000+10*len(data))
}

// validator bounds the library's validation, which can take exponential time.
type validator struct {
	mu    sync.Mutex
	root  *library.Schema
	steps int // that are left
}

// newValidator counts steps in the format of each subschema, the only callback that precedes the library's recursion and can stop it.
func newValidator(root *library.Schema, subschemas iter.Seq[*library.Schema]) *validator {
	v := &validator{root: root}
	for s := range subschemas {
		format, cost := s.Format, 1+len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)
		asserted := format != nil && format.Name != "regex" && s.DraftVersion <= 7
		s.Format = &library.Format{Validate: func(value any) error {
			if v.steps -= cost; v.steps < 0 {
				return errValidationSteps
			} else if asserted {
				return format.Validate(value)
			}
			return nil
		}}
		if asserted {
			s.Format.Name = format.Name
		}
	}
	return v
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
