package recordbatch

import (
	"bytes"
	"math"

	"github.com/whippetmq/whippet/wire"
)

// headerOpaque carries message headers that cannot be decoded, such as those that a client encrypted.
const headerOpaque = "iggy.headers"

// AppendRecords appends messages to dst as one uncompressed record batch without a producer id. messages may be a slice of a stored
// batch, and must hold at least one message. leaderEpoch is the term in which it was appended.
func AppendRecords(dst []byte, messages wire.Batch, leaderEpoch int32) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	var r record
	var count, base int64
	highest := int64(math.MinInt64)
	for m := range messages.Messages() {
		if !r.restoreFrom(&m) {
			r.convertFrom(&m)
		}
		if count == 0 {
			base = r.timestamp
		}
		highest = max(highest, r.timestamp)
		dst = r.append(dst, count, base)
		count++
	}
	b := Batch(dst[start:])
	b.Stamp(int64(messages.FirstOffset()), leaderEpoch)
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	b[offMagic] = magic
	be.PutUint32(b[offLastOffsetDelta:], uint32(count-1))
	be.PutUint64(b[offBaseTimestamp:], uint64(base))
	be.PutUint64(b[offMaxTimestamp:], uint64(highest))
	for i := offProducerID; i < offCount; i++ {
		b[i] = 0xff // producer id, epoch and sequence are -1
	}
	be.PutUint32(b[offCount:], uint32(count))
	be.PutUint32(b[offCRC:], b.computeCRC())
	return dst
}

// reset makes r a record with only a value, and keeps its buffer for headers.
func (r *record) reset(value []byte, microseconds uint64) {
	*r = record{value: value, timestamp: int64(microseconds / 1000), headerBytes: r.headerBytes[:0]}
}

// convertFrom converts a plain message.
func (r *record) convertFrom(m *wire.MessageView) {
	if m.OriginTimestamp != 0 {
		r.reset(m.Payload, m.OriginTimestamp)
	} else {
		r.reset(m.Payload, m.Timestamp)
	}
	if wire.CheckHeaders(m.HeadersBytes) != nil {
		r.addHeader([]byte(headerOpaque), m.HeadersBytes)
		return
	}
	for key, value := range wire.AllHeaders(m.HeadersBytes) {
		r.addHeader(headerName(key), value.Data)
	}
}

// headerName returns the key of a message header as text, which is what Kafka's clients expect.
func headerName(key wire.Value) []byte {
	if key.Kind == wire.KindString {
		return key.Data
	}
	return []byte(key.String())
}

// restoreFrom reverses the mapping of [AppendMessages]. It reports false if m does not follow that mapping.
func (r *record) restoreFrom(m *wire.MessageView) bool {
	if !bytes.Contains(m.HeadersBytes, []byte(headerVersion)) || wire.CheckHeaders(m.HeadersBytes) != nil {
		return false
	}
	r.reset(m.Payload, m.OriginTimestamp)
	var mapped, envelope bool
	for key, value := range wire.AllHeaders(m.HeadersBytes) {
		valid := true
		switch name := headerName(key); string(name) {
		case headerVersion:
			mapped = string(value.Data) == mappingVersion
		case headerEnvelope:
			envelope, valid = true, string(value.Data) == mappingVersion
		case headerKey:
			r.key = value.Data
		case headerValue:
			r.value = nil
			if string(value.Data) == valueEmpty {
				r.value = []byte{}
			}
			valid = string(m.Payload) == placeholder && (r.value != nil || string(value.Data) == valueNull)
		case headerTimestamp:
			if valid = len(value.Data) == 8; valid {
				r.timestamp = int64(le.Uint64(value.Data))
			}
		default:
			r.addHeader(bytes.TrimPrefix(name, []byte(headerPrefix)), value.Data)
		}
		if !valid {
			return false
		}
	}
	return mapped && (!envelope || r.openEnvelope(m.Payload))
}

// openEnvelope takes key, value and headers from an envelope, and reports whether that is well-formed.
func (r *record) openEnvelope(payload []byte) bool {
	in := reader{data: payload}
	flags := in.fixed(1)
	r.key, r.value = in.sized(flags&envelopeHasKey != 0), in.sized(flags&envelopeHasValue != 0)
	for count := in.fixed(4); count > 0 && !in.failed; count-- {
		name := in.sized(true)
		r.addHeader(name, in.sized(in.fixed(1) != 0))
	}
	return !in.failed && len(in.data) == 0
}

// fixed reads a little-endian number of at most four bytes.
func (r *reader) fixed(size int) uint32 {
	if len(r.data) < size {
		r.fail()
		return 0
	}
	var b [4]byte
	r.data = r.data[copy(b[:size], r.data):]
	return le.Uint32(b[:])
}

// sized reads bytes after their 32-bit length. A field that is not present must be empty, and is returned as nil.
func (r *reader) sized(present bool) []byte {
	n := r.fixed(4)
	if int64(n) > int64(len(r.data)) || !present && n > 0 {
		r.fail()
	}
	if r.failed || !present {
		return nil
	}
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}
