package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

// Schema is a parsed schema with its references. It is safe for concurrent use.
type Schema struct {
	text, normalized string
	references       map[string]string

	root      *node
	validator *validator
	unusable  error // why there is no root and no validator
}

// Parse parses a new schema. references has the texts of its transitive references by name, and a $ref can reach nothing else.
// The draft is 7 for an unknown $schema, and also without one, unless the schema has constraints that only later drafts define.
func Parse(text string, references map[string]string) (*Schema, error) {
	s, err := parse(text, references, false)
	if err == nil && s.unusable != nil && !errors.Is(s.unusable, errDynamicScope) {
		return nil, s.unusable
	}
	return s, err
}

// ParseStored is Parse for a schema that another registry may have accepted. It ignores malformed keywords, and fails only for invalid
// JSON. If the schema cannot be compiled, Check and Validate report why.
func ParseStored(text string, references map[string]string) (*Schema, error) {
	return parse(text, references, true)
}

func parse(text string, references map[string]string, stored bool) (*Schema, error) {
	document, err := decode(text)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(text)); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	s := &Schema{text: compact.String(), normalized: encode(document), references: maps.Clone(references)}
	s.unusable = s.compile(stored)
	return s, nil
}

func (s *Schema) compile(stored bool) error {
	l := newLoader(s.references, stored)
	compiled, err := l.compile(s.text, library.Draft7)
	if err != nil {
		return err
	}
	if l.hasLaterKeywords { // pydantic writes 2020-12 without declaring it
		if later, err := newLoader(s.references, stored).compile(s.text, library.Draft2020); err == nil {
			compiled = later
		}
	}
	if l.hasDynamicScope {
		return errDynamicScope
	}
	c := converter{base: l.base, nodes: map[*library.Schema]*node{}}
	if s.root, err = c.convertRoot(compiled); err != nil {
		return err
	}
	s.validator = newValidator(compiled, maps.Keys(c.nodes))
	return nil
}

// Text returns the schema without insignificant white space.
func (s *Schema) Text() string { return s.text }

// Normalized is Text with the keys of all objects in order.
func (s *Schema) Normalized() string { return s.normalized }

func decode(text string) (any, error) {
	value, err := library.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return value, nil
}

func encode(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // it was decoded from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// abbreviate shortens the user's text for a message.
func abbreviate(text string) string {
	const most = 300
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "..."
}
