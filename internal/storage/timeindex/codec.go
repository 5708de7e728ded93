package timeindex

import "encoding/binary"

// Encode appends the index to dst. docs/internals/storage-format.md has the layout.
func (x *Index) Encode(dst []byte) []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	var previous Span
	for _, s := range x.spans {
		size := s.Bytes << 1
		if s.Loose {
			size |= 1
		}
		// The difference of the timestamps may overflow, which the addition in Decode reverses.
		for _, field := range [...]int64{int64(s.First - previous.End), int64(s.End - s.First), s.Newest - previous.Newest, size} {
			dst = binary.AppendVarint(dst, field)
		}
		previous = s
	}
	return dst
}

// Decode returns an encoded index, or an empty one if that is malformed or has offsets from end on.
func Decode(b []byte, end uint64) *Index {
	var spans []Span
	for previous := (Span{}); len(b) > 0; {
		var fields [4]int64
		for i := range fields {
			value, n := binary.Varint(b)
			if n <= 0 {
				return new(Index)
			}
			fields[i], b = value, b[n:]
		}
		first := previous.End + uint64(fields[0])
		s := Span{first, first + uint64(fields[1]), previous.Newest + fields[2], fields[3] >> 1, fields[3]&1 != 0}
		if len(spans) > 0 && s.First != previous.End || s.First >= s.End || s.End > end || s.Bytes < 0 {
			return new(Index)
		}
		spans, previous = append(spans, s), s
	}
	return &Index{spans: spans}
}
