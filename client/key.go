package client

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// WithStoredKeys stores each message's Key in the headers kafka.key and kafka.v. [Received.Key] returns it, and Kafka consumers see it as
// the record's key unless the client encrypts its messages. A key of more than 255 bytes is rejected. A producer for a compacted topic
// always stores keys.
func WithStoredKeys() ProducerOption { return func(o *producerConfig) { o.storeKeys = true } }

// storeKey adds a key to the headers of m, in place of one that they have. The caller's headers are not modified.
func storeKey(m *wire.Message, key []byte) error {
	if len(key) == 0 {
		return nil
	}
	headers := slices.Clone(m.Headers)
	if len(headers) == 0 {
		if stored := kafkarecord.Decode(&wire.MessageView{Payload: m.Payload, HeadersBytes: m.HeadersBytes}); bytes.Equal(stored.Key, key) {
			return nil // encoding the headers again would sort them
		}
		if err := headers.Decode(m.HeadersBytes); err != nil {
			return fmt.Errorf("cannot add the key to the headers: %w", err)
		}
	}
	if _, enveloped := headers.Get(kafkarecord.HeaderEnvelope); enveloped {
		return nil // a copy of a Kafka record whose payload holds its key
	}
	if len(key) > kafkarecord.MaxFieldSize {
		return fmt.Errorf("key of %d bytes exceeds the limit of %d for stored keys: %w",
			len(key), kafkarecord.MaxFieldSize, wire.ErrInvalidHeaderValue)
	}
	headers = slices.DeleteFunc(headers, func(h wire.KeyValue) bool {
		name := string(h.Key.Data)
		return h.Key.Kind == wire.KindString && (name == kafkarecord.HeaderVersion || name == kafkarecord.HeaderKey)
	})
	m.HeadersBytes, m.Headers = nil, append(headers, wire.KeyHeaders(key, false)...)
	return nil
}

// Key returns the key that a Kafka producer, or a [Producer] with [WithStoredKeys], stored with the message, or nil if there is none.
// Like Payload, it points into the reply.
func (r Received) Key() []byte { return kafkarecord.Decode(&r.MessageView).Key }
