package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// The headers that the Go client adds to a dead letter; see client.WithDeadLetter.
const (
	deadLetterStream    = "dead-letter-stream"
	deadLetterTopic     = "dead-letter-topic"
	deadLetterPartition = "dead-letter-partition"
	deadLetterOffset    = "dead-letter-offset"
	deadLetterAttempts  = "dead-letter-attempts"
	deadLetterError     = "dead-letter-error"
	deadLetterOmitted   = "dead-letter-omitted"
)

// queueDeadLetterPrefix begins the headers that a queue adds for Kafka's consumers.
const queueDeadLetterPrefix = "__dlq.errors."

// origin is where a dead letter came from.
type origin struct {
	topicArgs
	partition uint32
	offset    uint64
	omitted   bool // the dead letter only refers to the message
}

// originOf reads the origin from the headers of a dead letter. It returns false if they are missing or malformed.
func originOf(h wire.Headers) (o origin, ok bool) {
	get := func(key string) wire.Value {
		v, _ := h.Get(key) // a missing value fails every conversion
		return v
	}
	stream, streamErr := get(deadLetterStream).AsString()
	topic, topicErr := get(deadLetterTopic).AsString()
	partition, partitionErr := get(deadLetterPartition).AsUint32()
	offset, offsetErr := get(deadLetterOffset).AsUint64()
	o.partition, o.offset = partition, offset
	_, o.omitted = h.Get(deadLetterOmitted)
	return o, errors.Join(streamErr, topicErr, partitionErr, offsetErr, o.Stream.parse(stream), o.Topic.parse(topic)) == nil
}

// withoutDeadLetterHeaders returns the headers that a message had before it became a dead letter.
func withoutDeadLetterHeaders(h wire.Headers) wire.Headers {
	added := []string{deadLetterStream, deadLetterTopic, deadLetterPartition, deadLetterOffset, deadLetterAttempts, deadLetterError}
	return slices.DeleteFunc(h, func(kv wire.KeyValue) bool {
		name := string(kv.Key.Data)
		return kv.Key.Kind == wire.KindString && (slices.Contains(added, name) || strings.HasPrefix(name, queueDeadLetterPrefix))
	})
}
