package wire

import "math"

// Message is a message to send.
type Message struct {
	ID              U128   // 0 = generate one
	OriginTimestamp uint64 // microseconds
	Payload         []byte // at most MaxPayloadSize bytes; it may be empty, but not nil
	Headers         Headers
	HeadersBytes    []byte // encoded headers, used as they are when Headers is empty
	// Opaque means that HeadersBytes is encrypted, and is not validated.
	Opaque bool
}

// BatchBuilder encodes messages into a batch, in a buffer that it reuses. The zero value is ready to use.
type BatchBuilder struct {
	buf      []byte
	start    int // where the batch starts in buf
	sums     FrameSums
	origins  []uint64
	min, max uint64 // origin timestamps
	rebased  bool   // min decreased after frames were encoded, so they must be re-encoded
}

// Reset empties the builder and keeps its buffer. It invalidates the batch that Finish last returned.
func (w *BatchBuilder) Reset() { w.ResetInto(w.buf[:0]) }

// ResetInto empties the builder and makes it append the next batch to buf, of which it takes ownership. One buffer can thus hold a frame
// header, the prefix of a send and the batch. See Buffer.
func (w *BatchBuilder) ResetInto(buf []byte) {
	w.start = len(buf)
	w.origins = w.origins[:0]
	w.sums.buf = w.sums.buf[:0]
	w.min, w.max, w.rebased = 0, 0, false
	var zero [BatchHeaderSize]byte
	w.buf = append(buf, zero[:]...)
}

// Len is the number of messages added.
func (w *BatchBuilder) Len() int { return len(w.origins) }

// Size is the size of the batch so far, header included.
func (w *BatchBuilder) Size() int {
	if w.buf == nil {
		return BatchHeaderSize
	}
	return len(w.buf) - w.start
}

// Buffer returns the whole buffer: the bytes passed to ResetInto, followed by the batch.
func (w *BatchBuilder) Buffer() []byte { return w.buf }

// MessageSize is the size of the frame of a message.
func MessageSize(m *Message) int {
	n := MessageHeaderSize + len(m.Payload)
	if len(m.Headers) > 0 {
		return n + m.Headers.Size()
	}
	return n + len(m.HeadersBytes)
}

// CheckMessage checks the limits of a message. It returns ErrInvalidMessagePayloadLength for a nil payload, ErrTooBigMessagePayload or
// ErrTooBigUserHeaders for an oversized payload or headers, and ErrInvalidHeaderKey or ErrInvalidHeaderValue for an invalid header.
func CheckMessage(m *Message) error {
	switch {
	case m.Payload == nil: // probably forgotten, or meant as a tombstone
		return ErrInvalidMessagePayloadLength
	case len(m.Payload) > MaxPayloadSize:
		return ErrTooBigMessagePayload
	case len(m.Headers) > 0:
		return m.Headers.Validate()
	case len(m.HeadersBytes) > MaxHeadersSize:
		return ErrTooBigUserHeaders
	case len(m.HeadersBytes) > 0 && !m.Opaque:
		return CheckHeaders(m.HeadersBytes)
	}
	return nil
}

// Add encodes a message. It fails, and leaves the batch unchanged, if the message exceeds a limit (see CheckMessage), has a timestamp too
// far from the others (ErrInvalidMessageTimestampDelta) or would make the batch too large (ErrTooManyMessages).
func (w *BatchBuilder) Add(m *Message) error {
	if w.buf == nil {
		w.Reset()
	}
	if err := CheckMessage(m); err != nil {
		return err
	}
	lo, hi := m.OriginTimestamp, m.OriginTimestamp
	n := len(w.origins)
	if n > 0 {
		lo, hi = min(lo, w.min), max(hi, w.max)
	}
	if hi-lo > math.MaxUint32 {
		return ErrInvalidMessageTimestampDelta
	}
	if uint64(w.Size())+uint64(MessageSize(m)) > math.MaxUint32-HeaderSize {
		return ErrTooManyMessages
	}
	if n > 0 && lo < w.min {
		w.rebased = true
	}
	w.min, w.max = lo, hi
	w.origins = append(w.origins, m.OriginTimestamp)

	id := m.ID
	if id.IsZero() {
		id = NewID()
	}
	at := len(w.buf)
	var header [MessageHeaderSize]byte
	w.buf = append(w.buf, header[:]...)
	w.buf = append(w.buf, m.Payload...)
	body := len(w.buf)
	if len(m.Headers) > 0 {
		w.buf = m.Headers.AppendSorted(w.buf)
	} else {
		w.buf = append(w.buf, m.HeadersBytes...)
	}
	f := w.buf[at:]
	PutU128(f[offMsgID:], id)
	le.PutUint32(f[offMsgDelta:], uint32(n))
	le.PutUint32(f[offMsgTime:], uint32(m.OriginTimestamp-w.min))
	le.PutUint32(f[offMsgHeaders:], uint32(len(w.buf)-body))
	le.PutUint32(f[offMsgPayload:], uint32(len(m.Payload)))
	if !w.rebased {
		le.PutUint64(f, frameChecksum(f))
	}
	return nil
}

// Finish writes the header and the checksums and returns the batch, which aliases the builder's buffer until it is reset. It returns
// ErrInvalidMessagesCount if there are no messages.
func (w *BatchBuilder) Finish() (Batch, error) {
	n := len(w.origins)
	if n == 0 {
		return nil, ErrInvalidMessagesCount
	}
	b := Batch(w.buf[w.start:])
	le.PutUint64(b[offBatchOrigin:], w.min)
	le.PutUint64(b[offBatchLength:], uint64(len(b)))
	le.PutUint32(b[offBatchCount:], uint32(n))
	w.sums.begin(n)
	k := walker{b, BatchHeaderSize}
	for i := range n {
		f := k.frame()
		if w.rebased {
			le.PutUint32(f[offMsgTime:], uint32(w.origins[i]-w.min))
			le.PutUint64(f, frameChecksum(f))
		}
		w.sums.add(i, le.Uint64(f))
	}
	w.rebased = false
	le.PutUint64(b[offBatchChecksum:], w.sums.hash(b))
	return b, nil
}

// BuildBatch encodes messages into a batch, which it appends to dst.
func BuildBatch(dst []byte, messages []Message) ([]byte, error) {
	var w BatchBuilder
	w.ResetInto(dst)
	for i := range messages {
		if err := w.Add(&messages[i]); err != nil {
			return dst, err
		}
	}
	if _, err := w.Finish(); err != nil {
		return dst, err
	}
	return w.Buffer(), nil
}
