package kafkarecord

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"github.com/whippetmq/whippet/wire"
)

// Encode returns the payload and the encoded headers of the message that [Decode] reads as this record. It uses the mapping only if a
// plain message cannot represent the record, and an envelope only if message headers cannot. The payload may be value itself.
func Encode(key, value []byte, headers []Header) (payload, messageHeaders []byte) {
	reserved := func(h Header) bool { return bytes.HasPrefix(h.Name, []byte("kafka.")) }
	plain := key == nil && len(value) > 0 && !slices.ContainsFunc(headers, reserved)
	version := wire.Header(HeaderVersion, wire.Uint8Value(Version[0]))

	var list wire.Headers
	payload, prefix := value, ""
	if !plain {
		list, prefix = append(list, version), HeaderPrefix
	}
	if key != nil {
		list = append(list, wire.Header(HeaderKey, wire.RawValue(key)))
	}
	for _, h := range headers {
		v := wire.RawValue(h.Value)
		if utf8.Valid(h.Value) {
			v.Kind = wire.KindString
		}
		list = append(list, wire.Header(prefix+string(h.Name), v))
	}
	if len(value) == 0 {
		state := ValueEmpty
		if value == nil {
			state = ValueNull
		}
		payload, list = []byte(Placeholder), append(list, wire.Header(HeaderValue, wire.StringValue(state)))
	}
	if list.Validate() == nil && !hasDuplicate(headers) {
		return payload, list.Append(nil)
	}

	payload = AppendEnvelope(nil, key, value, len(headers))
	for _, h := range headers {
		payload = AppendEnvelopeHeader(payload, h.Name, h.Value)
	}
	return payload, wire.Headers{version, wire.Header(HeaderEnvelope, version.Value)}.Append(nil)
}

func hasDuplicate(headers []Header) bool {
	names := make(map[string]struct{}, len(headers))
	for _, h := range headers {
		names[string(h.Name)] = struct{}{}
	}
	return len(names) < len(headers)
}
