package kafkarecord

// Flags of an envelope.
const (
	hasKey   = 1
	hasValue = 2
)

// AppendEnvelope appends the start of an envelope. headerCount calls of [AppendEnvelopeHeader] complete it.
func AppendEnvelope(dst, key, value []byte, headerCount int) []byte {
	dst = append(dst, flagIfPresent(key, hasKey)|flagIfPresent(value, hasValue))
	return le.AppendUint32(appendSized(appendSized(dst, key), value), uint32(headerCount))
}

// AppendEnvelopeHeader appends a record header to an envelope.
func AppendEnvelopeHeader(dst, name, value []byte) []byte {
	return appendSized(append(appendSized(dst, name), flagIfPresent(value, 1)), value)
}

func flagIfPresent(b []byte, flag byte) byte {
	if b == nil {
		return 0
	}
	return flag
}

func appendSized(dst, b []byte) []byte { return append(le.AppendUint32(dst, uint32(len(b))), b...) }

// openEnvelope takes key, value and headers from an envelope, and reports whether that is well-formed.
func (r *Record) openEnvelope(payload []byte) bool {
	in := envelopeReader{data: payload}
	flags := in.fixed(1)
	r.Key, r.Value = in.sized(flags&hasKey != 0), in.sized(flags&hasValue != 0)
	count := in.fixed(4)
	r.Enveloped, r.envelopeHeaders = true, in.data
	for ; count > 0 && !in.failed; count-- {
		in.header()
	}
	return !in.failed && len(in.data) == 0
}

// envelopeReader returns zero values after a failure.
type envelopeReader struct {
	data   []byte
	failed bool
}

func (r *envelopeReader) fail() { r.data, r.failed = nil, true }

func (r *envelopeReader) header() (name, value []byte) {
	name = r.sized(true)
	return name, r.sized(r.fixed(1) != 0)
}

// fixed reads a little-endian number of at most four bytes.
func (r *envelopeReader) fixed(size int) uint32 {
	if len(r.data) < size {
		r.fail()
		return 0
	}
	var b [4]byte
	r.data = r.data[copy(b[:size], r.data):]
	return le.Uint32(b[:])
}

// sized reads bytes after their 32-bit length. A field that is not present must be empty, and is returned as nil.
func (r *envelopeReader) sized(present bool) []byte {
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
