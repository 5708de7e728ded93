package client

import (
	"time"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
)

// Record is a message as Kafka's clients see it. A nil Key or Value is null, which differs from an empty one.
type Record struct {
	Key, Value []byte
	Headers    []RecordHeader // in their order; names may repeat
	// Timestamp is the producer's, with a precision of milliseconds. A Kafka record without one has -1 ms.
	Timestamp time.Time
}

// RecordHeader is a header of a [Record]. A nil Value is null.
type RecordHeader struct {
	Name  string
	Value []byte
}

// Record returns the key, value, headers and timestamp that a Kafka producer sent. Use it instead of Payload and Headers in a topic that
// Kafka clients write to: those hold the record in an internal form. Any other message is returned as a Kafka consumer receives it.
// Like Payload, the result points into the reply.
func (r Received) Record() Record {
	decoded := kafkarecord.Decode(&r.MessageView)
	record := Record{Key: decoded.Key, Value: decoded.Value, Timestamp: time.UnixMilli(decoded.Timestamp)}
	for h := range decoded.Headers {
		record.Headers = append(record.Headers, RecordHeader{Name: string(h.Name), Value: h.Value})
	}
	return record
}

// Message returns the message that Kafka's consumers, and [Received.Record], read as this record. The key is stored, and keys and headers
// may have any length. A Timestamp that is zero or before 1970 becomes the time of the send. The message points into the record.
//
// Kafka's clients hash keys differently from [KeyPartitioner]; see [Murmur2Partitioner].
func (r Record) Message() Message {
	headers := make([]kafkarecord.Header, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = kafkarecord.Header{Name: []byte(h.Name), Value: h.Value}
	}
	m := Message{Key: r.Key, OriginTimestamp: uint64(max(r.Timestamp.UnixMicro(), 0))}
	m.Payload, m.HeadersBytes = kafkarecord.Encode(r.Key, r.Value, headers)
	return m
}

// CutSchemaID splits a key or value in the wire format of a schema registry (a zero byte, a 4-byte schema id, then Avro, Protobuf or JSON)
// into the id and the rest. If data has another format, it returns 0 and data.
func CutSchemaID(data []byte) (id int32, rest []byte) {
	schema, rest := kafkarecord.CutSchemaID(data, nil)
	return schema.Number, rest
}
