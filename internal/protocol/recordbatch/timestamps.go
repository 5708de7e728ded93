package recordbatch

// EachTimestamp calls visit with the offset and the timestamp, in milliseconds, of each record of a stored batch.
func EachTimestamp(b Batch, visit func(offset, timestamp int64)) error {
	return eachDecompressed(b, MaxUnpackedSize, func(r *record) error {
		visit(b.BaseOffset()+int64(r.delta), r.timestamp)
		return nil
	})
}
