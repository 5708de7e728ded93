package client

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// Header returns the value of a header, whether a Kafka client or any other has sent the message. If the name repeats, it returns the last
// value. Like Payload, the value points into the reply.
func (r Received) Header(name string) (value []byte, ok bool) {
	record := kafkarecord.Decode(&r.MessageView)
	for h := range record.Headers {
		if string(h.Name) == name {
			value, ok = h.Value, true
		}
	}
	return value, ok
}

// SetHeader adds or replaces a text header, also in a copy of a Kafka record. It does not write to the memory that the message points to.
//
// The name and the value have 1 to 255 bytes each; [Record.Message] takes longer ones. After an error the message is unchanged, and can
// still be sent.
func (m *Message) SetHeader(name, value string) error {
	if strings.HasPrefix(name, "kafka.") {
		return fmt.Errorf("header %q: the prefix is reserved: %w", name, wire.ErrInvalidHeaderKey)
	}
	headers := slices.Clone(m.Headers)
	if len(headers) == 0 {
		if err := headers.Decode(m.HeadersBytes); err != nil {
			return fmt.Errorf("header %q: cannot decode the other headers: %w", name, err)
		}
	}
	headers = slices.DeleteFunc(headers, func(h wire.KeyValue) bool {
		return h.Key.Kind == wire.KindString && strings.TrimPrefix(string(h.Key.Data), kafkarecord.HeaderPrefix) == name
	})
	headers = append(headers, wire.Header(name, wire.StringValue(value)))
	if err := headers.Validate(); err != nil {
		return fmt.Errorf("header %q: %w", name, err)
	}
	if _, enveloped := headers.Get(kafkarecord.HeaderEnvelope); !enveloped {
		m.Headers, m.HeadersBytes = headers, nil
		return nil
	}
	// The payload holds the record's headers.
	record := Received{MessageView: wire.MessageView{Payload: m.Payload, HeadersBytes: headers.Append(nil)}}.Record()
	record.Headers = slices.DeleteFunc(record.Headers, func(h RecordHeader) bool { return h.Name == name })
	record.Headers = append(record.Headers, RecordHeader{name, []byte(value)})
	encoded := record.Message()
	m.Payload, m.Headers, m.HeadersBytes = encoded.Payload, nil, encoded.HeadersBytes
	return nil
}
