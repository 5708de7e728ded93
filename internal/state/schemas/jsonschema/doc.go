// Package jsonschema parses JSON Schema, drafts 4 to 2020-12, and checks whether one schema can read the data of another.
//
// A reader is compatible if it provably accepts every value of the writer. A change that cannot be judged is therefore incompatible.
// Confluent's documented rules make two exceptions, in which a value may fail the reader's validation:
//
//   - The reader may require a property for which it has a default.
//   - A oneOf is a union of object types, so its alternatives may have some objects in common.
//
// Each subschema that is used becomes a node. Schemas from one [Parser] share the nodes of their references. A library validates values.
//
// Annotations, unknown keywords and formats do not affect a verdict. The package does no I/O, and bounds its work by counting steps.
package jsonschema
