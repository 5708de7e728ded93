package format

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/whippetmq/whippet/internal/state/schemas/jsonschema"
)

// Type is a schema's language.
type Type string

// The types have their names in the REST API.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Source is the text of a schema. A referenced one has the name under which it is imported.
type Source struct{ Name, Text string }

// Schema is a parsed schema. It is immutable.
type Schema struct {
	// The field of the schema's type is set.
	Avro     *AvroType
	Protobuf protoreflect.FileDescriptor
	JSON     *jsonschema.Schema

	text, identity string
	normalize      func() string

	avroDetails
	protobufDetails
}

// Parser parses schemas, and compiles the references that they share only once. It is for one goroutine. The zero value is ready for use.
type Parser struct {
	avro     avroParser
	protobuf protobufParser
	json     jsonParser
}

// Parse parses a new schema. It takes the transitive references, each after those that it imports, and the schema itself last.
func (p *Parser) Parse(t Type, sources []Source) (*Schema, error) {
	s, err := p.parse(t, sources, true)
	if err != nil {
		return nil, err
	}
	if err := checkSize(withRoot(sources, s.text)); err != nil { // a descriptor grows when it is printed
		return nil, err
	}
	return s, nil
}

// ParseStored is like [Parser.Parse], but tolerates what other registries accept, such as invalid names and defaults in Avro.
func (p *Parser) ParseStored(t Type, sources []Source) (*Schema, error) {
	return p.parse(t, sources, false)
}

// Parse calls [Parser.Parse] on a new parser.
func Parse(t Type, sources []Source) (*Schema, error) { return new(Parser).Parse(t, sources) }

// ParseStored calls [Parser.ParseStored] on a new parser.
func ParseStored(t Type, sources []Source) (*Schema, error) {
	return new(Parser).ParseStored(t, sources)
}

func (p *Parser) parse(t Type, sources []Source, strict bool) (*Schema, error) {
	if err := checkSize(sources); err != nil {
		return nil, err
	}
	sources = slices.Clone(sources)
	for i, s := range sources {
		if !utf8.ValidString(s.Text) {
			return nil, errors.New("the schema is not UTF-8 text")
		}
		sources[i].Text = strings.ReplaceAll(strings.TrimPrefix(s.Text, "\ufeff"), "\r\n", "\n")
	}
	if len(sources) == 0 || strings.TrimSpace(rootText(sources)) == "" {
		return nil, errors.New("the schema is empty")
	}
	switch t {
	case Avro:
		return p.avro.parse(sources, strict)
	case Protobuf:
		return p.protobuf.parse(sources, strict)
	case JSON:
		return p.json.parse(sources, strict)
	}
	return nil, fmt.Errorf("unsupported type %.50q: use AVRO, PROTOBUF or JSON", t)
}

func rootText(sources []Source) string { return sources[len(sources)-1].Text }

func withRoot(sources []Source, text string) []Source {
	return append(slices.Clone(sources[:len(sources)-1]), Source{Text: text})
}

// referencesByName returns the text of the first reference with each name.
func referencesByName(sources []Source) map[string]string {
	texts := map[string]string{}
	for _, s := range slices.Backward(sources[:len(sources)-1]) {
		texts[s.Name] = s.Text
	}
	return texts
}

// Text returns the form to store: compact JSON, or Protobuf source with its comments. It has no byte order mark and no CRLF.
func (s *Schema) Text() string { return s.text }

// Identity is equal for schemas that differ only in spelling: white space, comments, the order of JSON keys or Protobuf fields, qualified
// names, and text or descriptor. It does not cover the references. It may change between releases, so it must not be stored.
func (s *Schema) Identity() string {
	if s.Avro != nil {
		return s.identifyAvro()
	}
	return s.identity
}

// Normalized returns the schema in a standard spelling. That has the same identity, unless spelling a list of entries as a Protobuf map
// changes a message index.
func (s *Schema) Normalized() string { return s.normalize() }

// Serialized returns the file descriptor of a Protobuf schema in base64, and the text of any other schema.
func (s *Schema) Serialized() (string, error) {
	if s.Protobuf == nil {
		return s.text, nil
	}
	return serializeProtobuf(s.Protobuf)
}
