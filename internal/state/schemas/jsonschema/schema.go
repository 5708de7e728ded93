package jsonschema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
)

// Schema is a parsed schema with its references. It is safe for concurrent use.
type Schema struct {
	text, normalized, identity string
	references                 map[string]string

	root      *node
	unusable  error                      // why there is no root
	validator func() (*validator, error) // compiled at its first use
}

// Parser parses schemas. It keeps the references of the last one, so that the next can share their subschemas. It is for one goroutine.
// The zero value is ready for use.
type Parser struct{ loaded loadedReferences }

// Parse calls [Parser.Parse] on a new parser.
func Parse(text string, references map[string]string) (*Schema, error) {
	return new(Parser).Parse(text, references)
}

// ParseStored calls [Parser.ParseStored] on a new parser.
func ParseStored(text string, references map[string]string) (*Schema, error) {
	return new(Parser).ParseStored(text, references)
}

// Parse parses a new schema. references has the texts of its transitive references by name, and a $ref can reach nothing else.
// The draft is 7 for an unknown $schema, and also without one, unless the schema has constraints that only later drafts define.
// Like Confluent's registry, it checks only the constraints that take effect: not annotations, and not unused definitions.
func (p *Parser) Parse(text string, references map[string]string) (*Schema, error) {
	s, value, err := newSchema(text, references)
	if err != nil {
		return nil, err
	}
	defect := p.compile(s, value)
	if !errors.Is(s.unusable, errDynamicScope) && !errors.Is(s.unusable, errCycle) {
		defect = cmp.Or(s.unusable, defect)
	}
	if defect != nil {
		return nil, defect
	}
	return s, nil
}

// ParseStored is Parse for a schema that another registry may have accepted. It ignores malformed keywords, and fails only for invalid
// JSON. If the schema cannot be compiled, Check and Validate report why.
func (p *Parser) ParseStored(text string, references map[string]string) (*Schema, error) {
	s, value, err := newSchema(text, references)
	if err == nil {
		_ = p.compile(s, value)
	}
	return s, err
}

func newSchema(text string, references map[string]string) (s *Schema, value any, err error) {
	value, rest, err := decodeFirst(text) // Confluent's registry ignores the rest too
	if err != nil {
		return nil, nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(strings.TrimSuffix(text, rest))); err != nil {
		return nil, nil, fmt.Errorf("invalid JSON: %w", err)
	}
	s = &Schema{text: compact.String(), normalized: encode(value), references: maps.Clone(references)}
	s.identity = encode(withStandardNumbers(value))
	s.validator = sync.OnceValues(func() (*validator, error) { return newValidator(s.root) })
	return s, value, nil
}

// compile sets the root, or the reason why there is none. It returns the first malformed keyword.
func (p *Parser) compile(s *Schema, value any) (defect error) {
	if p.loaded == nil {
		p.loaded = loadedReferences{}
	}
	p.loaded.retain(s.references)
	c := converter{
		resolver: resolver{references: s.references, loaded: p.loaded}, patterns: patternCompiler{compiled: map[string]*pattern{}},
	}
	c.resolver.root, s.unusable = newDocument("", s.text, value, &c.resolver.size)
	if s.unusable == nil {
		s.root, s.unusable = c.convertRoot()
	}
	if s.unusable != nil { // their nodes may be incomplete
		clear(p.loaded)
	}
	return c.defect
}

// Text returns the schema without insignificant white space.
func (s *Schema) Text() string { return s.text }

// Normalized is Text with the keys of all objects in order.
func (s *Schema) Normalized() string { return s.normalized }

// Identity is Normalized with one spelling for equal numbers such as 1.50e3 and 1.5E+3, because Java's clients respell them.
func (s *Schema) Identity() string { return s.identity }

// withStandardNumbers returns a copy in which each number with a point or an exponent has only significant digits and an exponent.
func withStandardNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		return standardNumber(value)
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = withStandardNumbers(item)
		}
		return items
	case map[string]any:
		members := make(map[string]any, len(value))
		for key, member := range value {
			members[key] = withStandardNumbers(member)
		}
		return members
	}
	return value
}

func standardNumber(number json.Number) json.Number {
	unsigned := strings.TrimPrefix(number.String(), "-")
	mantissa, exponentText, _ := strings.Cut(strings.ToLower(unsigned), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	exponent, err := strconv.ParseInt(cmp.Or(exponentText, "0"), 10, 32)
	if whole == unsigned || err != nil {
		return number
	}
	digits := strings.TrimRight(whole+fraction, "0")
	if digits == "" {
		return "0e0"
	}
	sign := strings.TrimSuffix(number.String(), unsigned)
	return json.Number(fmt.Sprintf("%s%se%d", sign, strings.TrimLeft(digits, "0"), exponent+int64(len(whole)-len(digits))))
}

// decodeFirst decodes the value with which a text begins.
func decodeFirst(text string) (value any, rest string, _ error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, "", fmt.Errorf("invalid JSON: %w", err)
	}
	return value, text[decoder.InputOffset():], nil
}

func decode(text string) (any, error) {
	value, rest, err := decodeFirst(text)
	if strings.Trim(rest, " \t\r\n") != "" {
		return nil, errors.New("invalid JSON: text follows the value")
	}
	return value, err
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
