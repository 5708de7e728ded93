// Package kafkarecord reads and writes Kafka records in the form of Iggy messages (docs/internals/kafka.md). The Kafka gateway,
// compaction, the HTTP API, the CLI and the Go client all decode with it, so they agree on every message.
//
// A nil key or value is null, and differs from an empty one.
package kafkarecord

import "encoding/binary"

// The message headers that carry the parts of a record.
const (
	HeaderVersion   = "kafka.v"
	HeaderKey       = "kafka.key"
	HeaderValue     = "kafka.value"
	HeaderTimestamp = "kafka.ts"
	HeaderEnvelope  = "kafka.envelope"
	HeaderPrefix    = "kafka.h."

	// HeaderOpaque is the record header for message headers that cannot be decoded, such as those that a client encrypted.
	HeaderOpaque = "iggy.headers"
)

// The values of those headers.
const (
	Version    = "\x01"
	ValueNull  = "null"
	ValueEmpty = "empty"

	// Placeholder is the payload for a null or empty value, since Iggy 0.9 and 0.10 expect at least one byte.
	Placeholder = "\x00"
)

// MaxFieldSize is the limit of a message header's name and of its value.
const MaxFieldSize = 255

var le = binary.LittleEndian
