package recordbatch

import (
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

const (
	headerOverhead      = 10 // kind and length of both
	versionHeaderSize   = int64(headerOverhead + len(kafkarecord.HeaderVersion) + 1)
	envelopeHeaderSize  = int64(headerOverhead + len(kafkarecord.HeaderEnvelope) + 1)
	timestampHeaderSize = int64(headerOverhead + len(kafkarecord.HeaderTimestamp) + 8)
)

var le = binary.LittleEndian

// AppendMessages appends b to dst as one Iggy batch with valid checksums. b must have passed [Check] and been stamped with its offset.
// appendTime is in microseconds. On an error dst is returned unchanged.
//
// The low half of a message id is the offset of its record. After [CheckFetched] only that shows the holes: messages are consecutive.
func AppendMessages(dst []byte, b Batch, partition uint32, appendTime uint64) ([]byte, error) {
	d := acquireDecompressor()
	defer d.release()
	data, err := d.decompress(b, MaxUnpackedSize)
	if err != nil {
		return dst, err
	}
	c := messageConverter{window: windowOf(b, data)}
	var builder wire.BatchBuilder
	builder.ResetInto(dst)
	err = eachRecord(b, data, func(r *record) error {
		m := c.convert(r)
		m.ID = wire.U128{Hi: uint64(partition) + 1, Lo: uint64(b.BaseOffset()) + uint64(r.delta)}
		return builder.Add(&m)
	})
	if err != nil {
		return dst, err
	}
	batch, err := builder.Finish()
	if err != nil {
		return dst, err
	}
	batch.Stamp(partition, uint64(b.BaseOffset()), appendTime)
	return builder.Buffer(), nil
}

// window is the range of timestamps, in milliseconds, that one Iggy batch can hold: it stores microseconds as 32-bit deltas.
type window struct{ first, last int64 }

// windowOf returns the window that starts at the lowest timestamp in data, ignoring negative ones and malformed records.
func windowOf(b Batch, data []byte) window {
	lowest := int64(-1)
	_ = eachRecord(b, data, func(r *record) error {
		if r.timestamp >= 0 && (lowest < 0 || r.timestamp < lowest) {
			lowest = r.timestamp
		}
		return nil
	})
	return windowFrom(lowest)
}

func windowFrom(lowest int64) window {
	const span = math.MaxUint32 / 1000
	first := min(max(lowest, 0), math.MaxInt64/1000-span)
	return window{first, first + span}
}

func (w window) clamp(timestamp int64) int64 { return min(max(timestamp, w.first), w.last) }

// measureMessage returns the size of r's message without a timestamp header, and whether r needs an envelope because message headers
// cannot represent its key or headers.
func measureMessage(r *record, names *nameSet) (size int64, envelope bool) {
	headers := versionHeaderSize
	if r.key != nil {
		headers += int64(headerOverhead + len(kafkarecord.HeaderKey) + len(r.key))
		envelope = !fitsField(r.key)
	}
	if r.value == nil {
		headers += int64(headerOverhead + len(kafkarecord.HeaderValue) + len(kafkarecord.ValueNull))
	} else if len(r.value) == 0 {
		headers += int64(headerOverhead + len(kafkarecord.HeaderValue) + len(kafkarecord.ValueEmpty))
	}
	enveloped := int64(1 + 4 + len(r.key) + 4 + len(r.value) + 4)
	*names = (*names)[:0]
	for name, value := range r.headers() {
		headers += int64(headerOverhead + len(kafkarecord.HeaderPrefix) + len(name) + len(value))
		enveloped += int64(4 + len(name) + 1 + 4 + len(value))
		envelope = envelope || !fitsField(value) || len(kafkarecord.HeaderPrefix)+len(name) > kafkarecord.MaxFieldSize ||
			!utf8.Valid(name) || headers+timestampHeaderSize > wire.MaxHeadersSize
		if !envelope {
			*names = append(*names, name)
		}
	}
	if envelope || names.hasDuplicate() {
		return wire.MessageHeaderSize + versionHeaderSize + envelopeHeaderSize + enveloped, true
	}
	return wire.MessageHeaderSize + headers + int64(max(len(r.value), len(kafkarecord.Placeholder))), false
}

func fitsField(b []byte) bool { return len(b) > 0 && len(b) <= kafkarecord.MaxFieldSize }

// nameSet is reusable space for the header names of one record.
type nameSet [][]byte

func (s nameSet) hasDuplicate() bool {
	if len(s) < 2 {
		return false
	}
	slices.SortFunc(s, slices.Compare)
	return len(slices.CompactFunc(s, slices.Equal)) < len(s)
}

// messageConverter converts the records of one batch.
type messageConverter struct {
	window           window
	names            nameSet
	headers, payload []byte
}

// convert returns r's message, which is valid until the next call.
func (c *messageConverter) convert(r *record) wire.Message {
	c.headers = c.headers[:0]
	c.addHeader(kafkarecord.HeaderVersion, nil, wire.KindUint8, []byte(kafkarecord.Version))
	timestamp := c.window.clamp(r.timestamp)
	if timestamp != r.timestamp {
		c.addHeader(kafkarecord.HeaderTimestamp, nil, wire.KindInt64, le.AppendUint64(nil, uint64(r.timestamp)))
	}
	var payload []byte
	if _, envelope := measureMessage(r, &c.names); envelope {
		c.addHeader(kafkarecord.HeaderEnvelope, nil, wire.KindUint8, []byte(kafkarecord.Version))
		c.payload = appendEnvelope(c.payload[:0], r)
		payload = c.payload
	} else {
		payload = c.mapFields(r)
	}
	// Opaque skips the validation of headers that are valid by construction.
	return wire.Message{OriginTimestamp: uint64(timestamp) * 1000, Payload: payload, HeadersBytes: c.headers, Opaque: true}
}

// mapFields adds the headers for a record that needs no envelope, and returns the payload.
func (c *messageConverter) mapFields(r *record) []byte {
	if r.key != nil {
		c.addHeader(kafkarecord.HeaderKey, nil, wire.KindRaw, r.key)
	}
	for name, value := range r.headers() {
		c.addHeader(kafkarecord.HeaderPrefix, name, wire.KindRaw, value)
	}
	switch {
	case len(r.value) > 0:
		return r.value
	case r.value == nil:
		c.addHeader(kafkarecord.HeaderValue, nil, wire.KindString, []byte(kafkarecord.ValueNull))
	default:
		c.addHeader(kafkarecord.HeaderValue, nil, wire.KindString, []byte(kafkarecord.ValueEmpty))
	}
	c.payload = append(c.payload[:0], kafkarecord.Placeholder...)
	return c.payload
}

// addHeader adds a header whose name is name followed by suffix.
func (c *messageConverter) addHeader(name string, suffix []byte, kind wire.Kind, value []byte) {
	h := le.AppendUint32(append(c.headers, byte(wire.KindString)), uint32(len(name)+len(suffix)))
	h = append(append(h, name...), suffix...)
	c.headers = appendSized(append(h, byte(kind)), value)
}

func appendEnvelope(dst []byte, r *record) []byte {
	dst = kafkarecord.AppendEnvelope(dst, r.key, r.value, r.headerCount)
	for name, value := range r.headers() {
		dst = kafkarecord.AppendEnvelopeHeader(dst, name, value)
	}
	return dst
}

func appendSized(dst, b []byte) []byte { return append(le.AppendUint32(dst, uint32(len(b))), b...) }
