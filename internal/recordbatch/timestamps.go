package recordbatch

// EachTimestamp calls visit with the offset and the timestamp, in milliseconds, of each record of a stored batch.
func EachTimestamp(b Batch, visit func(offset, timestamp int64)) error {
	d := acquireDecompressor()
	defer d.release()
	data, err := d.decompress(b, MaxUnpackedSize)
	if err != nil {
		return err
	}
	offset := b.BaseOffset()
	return eachRecord(b, data, func(r *record) error {
		visit(offset, r.timestamp)
		offset++
		return nil
	})
}
