package recordbatch

import "math"

// Mergeable reports whether a producer's batch has nothing in its header that a [Merger] would lose.
func (b Batch) Mergeable() bool { return b.ProducerID() < 0 && b.attributes()&^attrCodec == 0 }

// Merger joins the records of several batches in one. The zero value is empty.
type Merger struct {
	merged       Batch // uncompressed, with the header of the first batch
	count        int64
	maxTimestamp int64
	codec        Codec
}

// Add appends the records of a batch that is mergeable and has passed [Check]. It returns false, and changes nothing, if the result would
// have more than limit bytes before compression.
func (m *Merger) Add(b Batch, limit int) bool {
	if len(m.merged)+len(b)-HeaderSize > limit {
		return false
	}
	next := *m
	if next.merged == nil {
		next.merged, next.maxTimestamp = append(next.merged, b[:HeaderSize]...), math.MinInt64
	}
	base := int64(be.Uint64(next.merged[offBaseTimestamp:]))
	err := eachDecompressed(b, limit, func(r *record) error {
		next.merged = r.append(next.merged, next.count, base)
		next.count, next.maxTimestamp = next.count+1, max(next.maxTimestamp, r.timestamp)
		return nil
	})
	if err != nil || len(next.merged) > limit {
		return false
	}
	if *m = next; b.Codec() == LZ4 || b.Codec() == Zstd {
		m.codec = b.Codec()
	}
	return true
}

// Size returns the bytes of the merged batch before compression.
func (m *Merger) Size() int { return len(m.merged) }

// Finish returns the merged batch, after at least one successful Add. It is compressed if one of its parts had [LZ4] or [Zstd].
func (m *Merger) Finish() Batch {
	b := m.merged
	be.PutUint32(b[offLastOffsetDelta:], uint32(m.count-1))
	be.PutUint32(b[offCount:], uint32(m.count))
	be.PutUint64(b[offMaxTimestamp:], uint64(m.maxTimestamp))
	if b.setCodec(Uncompressed); m.codec != Uncompressed {
		return Compress(b, m.codec)
	}
	return b
}
