package compressed

import (
	"fmt"
	"math"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// minSaving is the fraction of a batch, 1/16, below which compression is not worth its cost to every reader.
const minSaving = 16

// Offsets of the two lengths in a message header.
const (
	offHeadersLength = 32
	offPayloadLength = 36
)

// Compress appends the compressed form of a whole plain batch to dst, which may overlap it. The result is shorter than plain, and has its
// header, including any producer fields. Compress reports false and changes nothing if the batch should stay plain: the codec is None, or
// the batch does not shrink enough.
func Compress(dst []byte, plain wire.Batch, codec Codec) ([]byte, bool) {
	if codec != LZ4 && codec != Zstd || plain.Count() == 0 || Is(plain) || plain.FirstDelta() != 0 || int64(len(plain)) > math.MaxUint32 {
		return dst, false
	}
	s := getScratch()
	defer s.release()
	s.in, s.out = append(s.in[:0], plain.Frames()...), append(s.out[:0], plain[:headerSize]...)
	frames := s.in
	for range plain.Count() {
		n := frameLength(frames)
		if n < 0 {
			return dst, false
		}
		s.out = append(s.out, frames[:checksumSize]...)
		le.PutUint64(frames, 0)
		frames = frames[n:]
	}
	if len(frames) > 0 || s.encode(codec) != nil || len(s.out) > len(plain)-len(plain)/minSaving {
		return dst, false
	}
	le.PutUint64(s.out[offLength:], uint64(len(s.out)))
	Fields{uint32(len(plain)), codec, bodyChecksum(s.out, codec)}.Put(s.out)
	return append(dst, s.out...), true
}

// Decompress appends the plain form of a compressed batch to dst, unless that has more than limit bytes. The reserved bytes of its header
// are zero. It checks the layout of the frames but no checksum. The error wraps a wire.ErrorCode.
func Decompress(dst []byte, b wire.Batch, limit int) ([]byte, error) {
	if err := checkLengths(b); err != nil {
		return dst, err
	}
	codec, length := CodecOf(b), PlainLength(b)
	switch {
	case codec != LZ4 && codec != Zstd:
		return dst, fmt.Errorf("%w: the batch has the unknown compression codec %d", wire.ErrFeatureUnavailable, uint32(codec))
	case length > int64(limit):
		return dst, fmt.Errorf("%w: the batch decompresses to %d bytes, and the limit is %d", wire.ErrTooBigMessagePayload, length, limit)
	}
	at, end := len(dst), len(dst)+int(length)
	dst = slices.Grow(dst, int(length)+DecodeSlack)
	plain := dst[at : end : end+DecodeSlack]
	clear(plain[copy(plain, b[:offKind]):headerSize])
	le.PutUint64(plain[offLength:], uint64(length))

	s := getScratch()
	defer s.release()
	sums, data := splitBody(b)
	if err := s.decode(codec, plain[headerSize:], data); err != nil {
		return dst, fmt.Errorf("%w: the batch is not %d bytes of %s data: %w", wire.ErrInvalidFormat, length-headerSize, codec, err)
	}
	if !restoreChecksums(plain[headerSize:], sums) || wire.Batch(plain).FirstDelta() != 0 {
		return dst, fmt.Errorf("%w: the decompressed batch does not consist of %d messages", wire.ErrInvalidFormat, b.Count())
	}
	return dst[:end], nil
}

// restoreChecksums puts each checksum back into its frame. It reports whether there is exactly one frame for each, with zeros in its place.
func restoreChecksums(frames, sums []byte) bool {
	for ; len(sums) > 0; sums = sums[checksumSize:] {
		n := frameLength(frames)
		if n < 0 || le.Uint64(frames) != 0 {
			return false
		}
		le.PutUint64(frames, le.Uint64(sums))
		frames = frames[n:]
	}
	return len(frames) == 0
}

// frameLength returns the length of the first frame, or -1 if it is incomplete.
func frameLength(frames []byte) int {
	if len(frames) < wire.MessageHeaderSize {
		return -1
	}
	n := wire.MessageHeaderSize + uint64(le.Uint32(frames[offHeadersLength:])) + uint64(le.Uint32(frames[offPayloadLength:]))
	if n > uint64(len(frames)) {
		return -1
	}
	return int(n)
}

// Verify checks a compressed batch as strictly as wire.Batch.Verify checks a plain one, which takes PlainLength bytes of memory. If the
// batch is valid and inspect is not nil, it is called with the plain batch, which it must not keep.
func Verify(b wire.Batch, limit int, inspect func(plain wire.Batch)) error {
	if err := Check(b); err != nil {
		return err
	}
	s := getScratch()
	defer s.release()
	var err error
	if s.out, err = Decompress(s.out[:0], b, limit); err != nil {
		return err
	}
	if err = wire.Batch(s.out).Verify(); err == nil && inspect != nil {
		inspect(s.out)
	}
	return err
}
