package recordbatch

// EachHeader calls visit for each record that has a header whose name matches, with its offset and the last such value; a nil value is
// null. The value is valid during the call. b must have passed [Check].
func EachHeader(b Batch, matches func(name []byte) bool, visit func(offset uint64, value []byte)) error {
	return eachDecompressed(b, MaxUnpackedSize, func(r *record) error {
		var last []byte
		found := false
		for n, value := range r.headers() {
			if matches(n) {
				last = value
				found = true
			}
		}
		if found {
			visit(uint64(b.BaseOffset())+uint64(r.delta), last)
		}
		return nil
	})
}
