// Package conformance checks, row by row, what the protocol (docs/internals/protocol/README.md) promises to a client: A01 to T12, a test
// for each.
//
// A row is written once, against [Session], and runs as a sub-test for every tool that can do it: the Go client, the released
// Python and Rust clients of both protocol generations, plain HTTP, and the command line. Its doc comment is what
// the table of results says about it; `make conformance` writes that table. Expected values come from the protocol, never from
// what a node answers today. The gate leaves out the expensive repetitions of a row with the command line and HTTP: see
// repetitions_test.go.
package conformance
