package format

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/jsonschema"
)

// maxViolations limits the result of an Avro or Protobuf check.
const maxViolations = 20

// Violation is a reason why a reader cannot read a writer's data.
type Violation struct{ Path, Rule, Reason string }

func (v Violation) String() string { return fmt.Sprintf("%s: %s (%s)", v.Path, v.Reason, v.Rule) }

// rootPath is the path of the schema as a whole. In Avro and Protobuf, other paths name a type or its field.
const rootPath = "schema"

// Check returns nothing if the reader can read all of the writer's data. A check that exceeds its limit of work returns a violation.
func Check(reader, writer *Schema) []Violation {
	var found violations
	switch {
	case reader.Avro != nil && writer.Avro != nil:
		return checkAvro(reader.Avro, writer.Avro)
	case reader.Protobuf != nil && writer.Protobuf != nil:
		return checkProtobuf(reader.Protobuf, writer.Protobuf)
	case reader.JSON != nil && writer.JSON != nil:
		for _, v := range jsonschema.Check(reader.JSON, writer.JSON) {
			found = append(found, Violation(v))
		}
	default:
		found.addf(rootPath, "SCHEMA_TYPE_CHANGED", "the reader and the writer have different schema types")
	}
	return found
}

// violations keeps the first distinct violations.
type violations []Violation

func (found *violations) add(more ...Violation) {
	for _, v := range more {
		if len(*found) < maxViolations && !slices.Contains(*found, v) {
			*found = append(*found, v)
		}
	}
}

func (found *violations) addf(path, rule, reason string, args ...any) {
	found.add(Violation{path, rule, fmt.Sprintf(reason, args...)})
}
