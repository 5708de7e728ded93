package kafkarecord

import (
	"bytes"
	"cmp"

	"github.com/whippetmq/whippet/wire"
)

// Record is a message as a Kafka consumer sees it. It points into the message.
type Record struct {
	Key, Value []byte
	Timestamp  int64 // milliseconds since 1970
	// Mapped is set if the message follows the mapping, and Enveloped if its payload is an envelope. Any other message is a record
	// without a key.
	Mapped, Enveloped bool

	messageHeaders, envelopeHeaders []byte
	opaque                          bool // messageHeaders cannot be decoded
}

// Header is a record header.
type Header struct {
	Name, Value []byte
	// Kind is the type that an Iggy producer gave the value. Kafka's consumers see only the bytes, and [Encode] ignores it.
	Kind wire.Kind
}

// Decode returns the record of any message. It allocates nothing.
func Decode(m *wire.MessageView) Record {
	opaque := len(m.HeadersBytes) > 0 && wire.CheckHeaders(m.HeadersBytes) != nil
	if !opaque && bytes.Contains(m.HeadersBytes, []byte(HeaderVersion)) {
		r := Record{Value: m.Payload, Timestamp: int64(m.OriginTimestamp / 1000), messageHeaders: m.HeadersBytes}
		if r.restore(m.Payload) {
			return r
		}
	}
	micros := cmp.Or(m.OriginTimestamp, m.Timestamp)
	return Record{Value: m.Payload, Timestamp: int64(micros / 1000), messageHeaders: m.HeadersBytes, opaque: opaque}
}

// restore reverses the mapping. It reports false if the message does not follow it.
func (r *Record) restore(payload []byte) bool {
	var envelope bool
	for key, value := range wire.AllHeaders(r.messageHeaders) {
		valid := true
		switch string(headerName(key)) {
		case HeaderVersion:
			r.Mapped = string(value.Data) == Version
		case HeaderEnvelope:
			envelope, valid = true, string(value.Data) == Version
		case HeaderKey:
			r.Key = value.Data
		case HeaderValue:
			r.Value = nil
			if string(value.Data) == ValueEmpty {
				r.Value = []byte{}
			}
			valid = string(payload) == Placeholder && (r.Value != nil || string(value.Data) == ValueNull)
		case HeaderTimestamp:
			if valid = len(value.Data) == 8; valid {
				r.Timestamp = int64(le.Uint64(value.Data))
			}
		}
		if !valid {
			return false
		}
	}
	return r.Mapped && (!envelope || r.openEnvelope(payload))
}

// Tombstone reports whether the record deletes its key from a compacted topic.
func (r Record) Tombstone() bool { return r.Key != nil && r.Value == nil }

// Headers is an iterator over the record's headers, in their order. Names may repeat.
func (r *Record) Headers(yield func(Header) bool) {
	if r.opaque {
		yield(Header{Name: []byte(HeaderOpaque), Value: r.messageHeaders, Kind: wire.KindRaw})
		return
	}
	for key, value := range wire.AllHeaders(r.messageHeaders) {
		name := headerName(key)
		if r.Mapped {
			switch string(name) {
			case HeaderVersion, HeaderEnvelope, HeaderKey, HeaderValue, HeaderTimestamp:
				continue
			}
			name = bytes.TrimPrefix(name, []byte(HeaderPrefix))
		}
		if !yield(Header{Name: name, Value: value.Data, Kind: value.Kind}) {
			return
		}
	}
	for in := (envelopeReader{data: r.envelopeHeaders}); len(in.data) > 0; {
		if name, value := in.header(); !yield(Header{Name: name, Value: value, Kind: wire.KindRaw}) {
			return
		}
	}
}

// headerName returns the key of a message header as text, which is what Kafka's clients expect.
func headerName(key wire.Value) []byte {
	if key.Kind == wire.KindString {
		return key.Data
	}
	return []byte(key.String())
}
