package recordbatch

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/bits"
)

// record is a view of one record. A nil key or value is null.
type record struct {
	timestamp   int64 // milliseconds
	delta       int32 // of the offset; set by eachRecord
	key, value  []byte
	headerCount int
	headerBytes []byte
}

// headers yields the name and value of each header. A nil value is null.
func (r *record) headers() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		var name, value []byte
		for i, at := 0, 0; i < r.headerCount; i++ {
			name, at = readBytes(r.headerBytes, at)
			if value, at = readBytes(r.headerBytes, at); !yield(name, value) {
				return
			}
		}
	}
}

// addHeader appends a header to a record that owns its headerBytes.
func (r *record) addHeader(name, value []byte) {
	r.headerCount++
	r.headerBytes = appendBytes(appendBytes(r.headerBytes, name), value)
}

// eachRecord decodes data, the uncompressed records of b, and calls visit with each. The record is valid during the call.
// Offset deltas must ascend within the range of the batch, so they are consecutive unless compaction has removed records.
func eachRecord(b Batch, data []byte, visit func(*record) error) error {
	r, holes := record{delta: -1}, max(0, b.span()-int64(b.Count()))
	base, appendTime := int64(be.Uint64(b[offBaseTimestamp:])), b.HasAppendTime()
	for i := range b.Count() {
		if len(data) == 0 {
			return fmt.Errorf("%w: the header declares %d records, and %d are present", ErrInvalid, b.Count(), i)
		}
		length, at := readVarint(data, 0)
		fields, end := cutBytes(data, at, length)
		delta, ok := r.decode(fields, base)
		if !ok {
			return &RecordError{i, "is malformed"}
		}
		data = data[end:]
		if delta <= r.delta || int64(delta-i) > holes {
			return &RecordError{i, fmt.Sprint("has offset delta ", delta)}
		}
		if r.delta = delta; appendTime {
			r.timestamp = b.MaxTimestamp()
		}
		if err := visit(&r); err != nil {
			return err
		}
	}
	if len(data) > 0 {
		return fmt.Errorf("%w: %d bytes follow the last of %d records", ErrInvalid, len(data), b.Count())
	}
	return nil
}

// eachDecompressed is eachRecord for a batch whose records decompress to at most limit bytes.
func eachDecompressed(b Batch, limit int, visit func(*record) error) error {
	d := acquireDecompressor()
	defer d.release()
	data, err := d.decompress(b, limit)
	if err != nil {
		return err
	}
	return eachRecord(b, data, visit)
}

// decode reads a record without its length prefix.
func (r *record) decode(data []byte, baseTimestamp int64) (offsetDelta int32, ok bool) {
	timeDelta, at := readVarint(data, 1) // after the attributes, which are unused
	if at == failed {                    // only this field may have 64 bits
		if timeDelta, at = binary.Varint(data[min(1, len(data)):]); at <= 0 {
			return 0, false
		}
		at++
	}
	delta, at := readVarint(data, at)
	length, at := readVarint(data, at)
	r.key, at = cutBytes(data, at, length)
	length, at = readVarint(data, at)
	r.value, at = cutBytes(data, at, length)
	count, at := readVarint(data, at)
	if at == failed || count < 0 || delta != int64(int32(delta)) {
		return 0, false
	}
	r.timestamp, r.headerCount, r.headerBytes = baseTimestamp+timeDelta, int(count), data[at:]
	for range count {
		name, next := readBytes(data, at)
		if _, at = readBytes(data, next); name == nil {
			return 0, false
		}
	}
	return int32(delta), at == len(data)
}

// append encodes the record with its length prefix.
func (r *record) append(dst []byte, offsetDelta, baseTimestamp int64) []byte {
	timeDelta, count := r.timestamp-baseTimestamp, int64(r.headerCount)
	size := 1 + varintSize(timeDelta) + varintSize(offsetDelta) + bytesSize(r.key) + bytesSize(r.value) + varintSize(count)
	dst = append(binary.AppendVarint(dst, int64(size+len(r.headerBytes))), 0)
	dst = binary.AppendVarint(binary.AppendVarint(dst, timeDelta), offsetDelta)
	dst = appendBytes(appendBytes(dst, r.key), r.value)
	return append(binary.AppendVarint(dst, count), r.headerBytes...)
}

// failed is the position after a malformed field. Reading from there fails too, so a caller needs to check only its last field.
const failed = math.MaxInt

// readVarint returns the number at a position, and the position after it. It rejects encodings of more than five bytes, which Kafka's
// consumers cannot read. Like cutBytes, it is just small enough to be inlined.
func readVarint(data []byte, at int) (v int64, next int) {
	for shift := uint8(0); at < len(data) && shift < 35; shift += 7 {
		b := data[at]
		v |= int64(b&0x7f) << shift
		if at++; b < 0x80 {
			return v>>1 ^ -(v & 1), at
		}
	}
	return 0, failed
}

// cutBytes returns the bytes that follow their length. They are nil for null, and after a failure.
func cutBytes(data []byte, at int, length int64) (b []byte, next int) {
	if length == -1 {
		return nil, at
	}
	if length < 0 || length > int64(len(data)-at) {
		return nil, failed
	}
	next = at + int(length)
	return data[at:next:next], next
}

func readBytes(data []byte, at int) (b []byte, next int) {
	length, at := readVarint(data, at)
	return cutBytes(data, at, length)
}

func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

func bytesSize(b []byte) int { return varintSize(int64(len(b))) + len(b) }

func varintSize(v int64) int { return (bits.Len64(uint64(v<<1^v>>63)|1) + 6) / 7 }
