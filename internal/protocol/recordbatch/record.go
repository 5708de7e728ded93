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
		in := reader{data: r.headerBytes}
		for range r.headerCount {
			if !yield(in.bytes(), in.bytes()) {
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
	in := reader{data: data}
	base, appendTime := int64(be.Uint64(b[offBaseTimestamp:])), b.HasAppendTime()
	for i := range b.Count() {
		if len(in.data) == 0 {
			return fmt.Errorf("%w: the header declares %d records, and %d are present", ErrInvalid, b.Count(), i)
		}
		delta, ok := r.decode(in.bytes(), base)
		if !ok {
			return &RecordError{i, "is malformed"}
		}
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
	if len(in.data) > 0 {
		return fmt.Errorf("%w: %d bytes follow the last of %d records", ErrInvalid, len(in.data), b.Count())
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
	if len(data) == 0 {
		return 0, false
	}
	in := reader{data: data[1:]} // the attributes are unused
	r.timestamp = baseTimestamp + in.varlong()
	offsetDelta = in.varint()
	r.key, r.value = in.bytes(), in.bytes()
	r.headerCount = int(in.varint())
	r.headerBytes = in.data
	for range r.headerCount {
		if name, _ := in.bytes(), in.bytes(); name == nil {
			return 0, false
		}
	}
	return offsetDelta, !in.failed && r.headerCount >= 0 && len(in.data) == 0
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

// reader decodes the fields of records. After a failure it returns zero values.
type reader struct {
	data   []byte
	failed bool
}

func (r *reader) fail() { r.data, r.failed = nil, true }

func (r *reader) varlong() int64 {
	v, n := binary.Varint(r.data)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[n:]
	return v
}

// varint rejects padded encodings of more than five bytes, which Kafka's consumers cannot read.
func (r *reader) varint() int32 {
	var short int32 // nearly all lengths and deltas take one or two bytes
	switch d := r.data; {
	case len(d) > 0 && d[0] < 0x80:
		short, r.data = int32(d[0]), d[1:]
	case len(d) > 1 && d[1] < 0x80:
		short, r.data = int32(d[0]&0x7f)|int32(d[1])<<7, d[2:]
	default:
		return r.longVarint()
	}
	return short>>1 ^ -(short & 1)
}

func (r *reader) longVarint() int32 {
	before := len(r.data)
	v := r.varlong()
	if v < math.MinInt32 || v > math.MaxInt32 || before-len(r.data) > binary.MaxVarintLen32 {
		r.fail()
		return 0
	}
	return int32(v)
}

// bytes returns nil for null, and after a failure.
func (r *reader) bytes() []byte {
	n := int(r.varint())
	if n < -1 || n > len(r.data) {
		r.fail()
	}
	if r.failed || n == -1 {
		return nil
	}
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}

func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

func bytesSize(b []byte) int { return varintSize(int64(len(b))) + len(b) }

func varintSize(v int64) int { return (bits.Len64(uint64(v<<1^v>>63)|1) + 6) / 7 }
