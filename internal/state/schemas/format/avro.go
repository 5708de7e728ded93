package format

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// AvroType is a type whose names are resolved, so a recursive schema is a cycle.
type AvroType struct {
	Kind     string // a primitive type, record, enum, fixed, array, map or union
	Name     string // the full name of a record, enum or fixed
	Fields   []*AvroField
	Symbols  map[string]int // the positions of an enum's symbols
	Size     int            // of a fixed
	Element  *AvroType      // of an array or map
	Branches []*AvroType    // of a union

	Logical          string // the logicalType, which may be unknown or unfit for Kind
	Precision, Scale int    // the precision is positive for a valid decimal

	shortName     string
	aliases       []string // full names, sorted
	fieldsByName  map[string]*AvroField
	defaultSymbol any
	definition    map[string]any // of a named type, in the standard spelling and without its namespace
}

// AvroField is a field of a record.
type AvroField struct {
	Name       string
	Type       *AvroType
	Default    any // as from [DecodeJSON]; it can be invalid in a stored schema
	HasDefault bool

	aliases []string
	path    string
}

// Field returns a field of a record, or nil.
func (t *AvroType) Field(name string) *AvroField { return t.fieldsByName[name] }

func (t *AvroType) String() string { return strings.TrimSpace(t.Kind + " " + t.Name) }

// CompileAvro compiles the last source, without defaults and aliases, for decoding. The others define the names that it refers to.
func CompileAvro(sources []Source, options ...avro.SchemaOpt) (schema *avro.Schema, err error) {
	var cache avro.SchemaCache
	types := 0
	options = append(slices.Clip(options), avro.WithLaxNames(nil))
	for _, s := range sources {
		text, err := writerSchema(s.Text, &types)
		if err == nil {
			schema, err = cache.Parse(text, options...)
		}
		if err != nil {
			return nil, err
		}
	}
	return schema, nil
}

// avroDetails is the part of a [Schema] that only Avro has.
type avroDetails struct {
	avroDefined, avroImported []*AvroType // the named types
	avroNormal                any         // the standard spelling, for an [avroPrinter]
}

// avroVerbatimParts implements [Schema.verbatimParts].
func (s *Schema) avroVerbatimParts() (parts []string) {
	if !slices.Contains(s.avroDefined, s.Avro) {
		return nil
	}
	parts = append(parts, s.Avro.Name)
	for _, field := range s.Avro.Fields {
		parts = append(parts, field.Name)
	}
	return parts
}

// avroParser parses Avro.
type avroParser struct{}

func (*avroParser) parse(sources []Source, strict bool) (*Schema, error) {
	r := avroResolver{named: map[string]*AvroType{}}
	var root *AvroType
	var normal any
	var imported []*AvroType
	var text string
	for _, s := range sources {
		imported, r.defined = append(imported, r.defined...), nil
		text = withoutComments(s.Text)
		node, err := DecodeJSON(text)
		if err == nil {
			root, normal = r.resolve(node, "", 0)
		}
		if err = cmp.Or(err, r.err); err != nil && s.Name != "" {
			return nil, fmt.Errorf("reference %.200s: %w", s.Name, err)
		} else if err != nil {
			return nil, err
		}
	}
	if strict {
		if err := validateAvro(text, r.defined, imported, nil); err != nil {
			return nil, err
		}
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(text)); err != nil {
		return nil, err
	}
	s := &Schema{Avro: root, text: compact.String(), avroDetails: avroDetails{r.defined, imported, normal}}
	s.normalize = s.normalizeAvro
	return s, nil
}

// ValidateAfter checks an Avro schema as [Parse] does, but accepts the invalid names and defaults that a previous version has too.
func (s *Schema) ValidateAfter(previous *Schema) error {
	return validateAvro(s.text, s.avroDefined, s.avroImported, previous.avroDefined)
}
