package recordbatch

// AppendSubset appends b to dst without the records that keep refuses, uncompressed and with the offset range of b, as compaction would
// leave it. It appends b itself if that is no larger, or if no record remains. b must have passed [Check].
func AppendSubset(dst []byte, b Batch, keep func(offset uint64) bool) []byte {
	start, base := len(dst), int64(be.Uint64(b[offBaseTimestamp:]))
	dst = append(dst, b[:HeaderSize]...)
	var count uint32
	err := eachDecompressed(b, MaxUnpackedSize, func(r *record) error {
		if keep(uint64(b.BaseOffset()) + uint64(r.delta)) {
			dst, count = r.append(dst, int64(r.delta), base), count+1
		}
		if len(dst)-start >= len(b) {
			return ErrTooLarge
		}
		return nil
	})
	if err != nil || count == 0 {
		return append(dst[:start], b...)
	}
	subset := Batch(dst[start:])
	be.PutUint32(subset[offCount:], count)
	subset.setCodec(Uncompressed)
	return dst
}
