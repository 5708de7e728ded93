// Package kafka serves the Kafka protocol. docs/internals/kafka.md describes what clients can rely on.
//
// A connection has two goroutines. The reader decodes requests and starts them in order; the writer finishes them in the same order and
// writes the responses. Produce requests overlap, because the reader submits their batches and the writer only awaits the outcome. All
// other requests, except those that authenticate, run on the writer, one at a time. A long poll is the writer waiting on one channel.
// While the writer is idle, the reader answers a Produce request that has already completed.
//
// An API is a row of the table in apis.go. ApiVersions offers exactly that table.
//
// A request counts against the node's memory accounts from its first byte until its response is written. Input that violates the protocol
// closes the connection, as it does in Kafka: such a request has no response format that could carry an error.
package kafka
