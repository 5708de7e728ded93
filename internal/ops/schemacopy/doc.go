// Package schemacopy copies one schema registry to another over Confluent's REST API, with equal ids and version numbers.
//
// A copy keeps no state: it compares both registries, writes the difference, and compares them again. It never changes the source, writes
// nothing if an id or a version means different schemas in the two, and keeps what only the target has.
package schemacopy
