package format

import (
	"slices"
	"strings"
)

// AvroType is a type whose names are resolved, so a recursive schema is a cycle.
type AvroType struct {
	Kind       string // a primitive type, record, enum, fixed, array, map or union
	Name       string // the full name of a record, enum or fixed
	Fields     []*AvroField
	Symbols    map[string]int // the positions of an enum's symbols
	SymbolList []string
	Size       int         // of a fixed
	Element    *AvroType   // of an array or map
	Branches   []*AvroType // of a union

	Logical          string // the logicalType, which may be unknown or unfit for Kind
	Precision, Scale int    // the precision is positive for a valid decimal

	shortName     string
	aliases       []string // full names, sorted
	fieldsByName  map[string]*AvroField
	defaultSymbol any
	imported      bool           // a reference defines it
	definition    map[string]any // of a named type, in the standard spelling and without its namespace
}

// AvroField is a field of a record.
type AvroField struct {
	Name       string
	Type       *AvroType
	Default    any // as from [DecodeJSON]; it can be invalid in a stored schema
	HasDefault bool

	aliases    []string
	order      any // nil = ascending
	path       string
	simpleType string // see [AvroType.simpleType]
}

// Field returns a field of a record, or nil.
func (t *AvroType) Field(name string) *AvroField { return t.fieldsByName[name] }

func (t *AvroType) String() string { return strings.TrimSpace(t.Kind + " " + t.Name) }

// avroDetails is the part of a [Schema] that only Avro has.
type avroDetails struct {
	avroSource     *avroSource
	avroReferences []*avroSource
}

// avroVerbatimParts implements [Schema.verbatimParts].
func (s *Schema) avroVerbatimParts() (parts []string) {
	if !slices.Contains(s.avroSource.defined, s.Avro) {
		return nil
	}
	parts = append(parts, s.Avro.Name)
	for _, field := range s.Avro.Fields {
		parts = append(parts, field.Name)
	}
	return parts
}

// ValidateAfter checks an Avro schema as [Parse] does, but accepts the invalid names and defaults that a previous version has too.
func (s *Schema) ValidateAfter(previous *Schema) error {
	if previous.Avro == nil {
		return s.avroSource.validate(nil)
	}
	return s.avroSource.validate(previous.avroSource.defined)
}
