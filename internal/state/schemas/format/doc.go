// Package format parses Avro, Protobuf and JSON schemas, and decides whether two of them are equal or compatible.
//
// Schemas are untrusted. Their size, their depth and the work of a check have limits, and a reference resolves only to another source or a
// built-in import, never to a file or a URL.
//
// Avro's verdicts are those of SchemaCompatibility in Apache Avro's Java library; test/interop/kafka compares the two. Protobuf's follow
// the rules that Confluent documents. JSON Schema has its own package.
package format
