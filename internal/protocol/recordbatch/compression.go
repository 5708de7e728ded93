package recordbatch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/whippetmq/whippet/internal/base/bubble"
)

// Codec is the compression of a batch's records.
type Codec uint8

// The codecs, with Kafka's numbers.
const (
	Uncompressed Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

const (
	minBuffer       = 64 << 10
	maxPooledBuffer = 4 << 20

	// maxZstdBlock is the most that one block decompresses to (RFC 8878).
	maxZstdBlock = 128 << 10

	// Java's snappy library frames its blocks: a header of this prefix and two version numbers, then each block after its length.
	xerialPrefix     = "\x82SNAPPY\x00"
	xerialHeaderSize = 16
)

// decompressor holds a buffer and the state of each codec for reuse.
type decompressor struct {
	buf    []byte
	source bytes.Reader
	gzip   gzip.Reader
	lz4    *lz4.Reader
	zstd   *zstd.Decoder

	bubbled bool // zstd was created in a synctest bubble, and must not be reused

	gzipMembers int // of the last batch
}

var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

func acquireDecompressor() *decompressor { return decompressors.Get().(*decompressor) }

func (d *decompressor) release() {
	if d.bubbled {
		d.zstd, d.bubbled = nil, false
	}
	if cap(d.buf) <= maxPooledBuffer {
		d.source.Reset(nil)
		decompressors.Put(d)
	}
}

// decompress returns the encoded records of b, which are valid until d is released.
func (d *decompressor) decompress(b Batch, limit int) ([]byte, error) {
	data := b[HeaderSize:]
	d.buf, d.gzipMembers = d.buf[:0], 0
	d.source.Reset(data)
	var err error
	switch b.Codec() {
	case Uncompressed:
		return data, nil
	case Gzip:
		err = d.decodeGzip(limit)
	case Snappy:
		err = d.decodeSnappy(data, limit)
	case LZ4:
		if d.lz4 == nil {
			d.lz4 = lz4.NewReader(nil)
		}
		d.lz4.Reset(&d.source)
		err = d.readAll(d.lz4, limit)
	case Zstd:
		err = d.decodeZstd(data, limit)
	default:
		return nil, fmt.Errorf("%w: unknown compression codec %d", ErrInvalid, b.Codec())
	}
	switch {
	case errors.Is(err, ErrTooLarge) || len(d.buf) > limit:
		return nil, tooLarge(limit)
	case err != nil:
		return nil, fmt.Errorf("%w: decompress: %w", ErrInvalid, err)
	}
	return d.buf, nil
}

// grow makes space for at least n more bytes. Beyond that it grows the buffer to at most one byte more than limit.
func (d *decompressor) grow(n, limit int) {
	if need := len(d.buf) + n; need > cap(d.buf) {
		d.buf = append(make([]byte, 0, max(need, min(max(4*cap(d.buf), minBuffer), limit+1))), d.buf...)
	}
}

func (d *decompressor) readAll(r io.Reader, limit int) error {
	for len(d.buf) <= limit {
		d.grow(1, limit)
		n, err := r.Read(d.buf[len(d.buf):cap(d.buf)])
		d.buf = d.buf[:len(d.buf)+n]
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return ErrTooLarge
}

// decodeGzip decodes and counts all members. The source is an io.ByteReader, so the decoder reads no further than a member's end.
func (d *decompressor) decodeGzip(limit int) error {
	for ; d.gzipMembers == 0 || d.source.Len() > 0; d.gzipMembers++ {
		if err := d.gzip.Reset(&d.source); err != nil {
			return err
		}
		d.gzip.Multistream(false)
		if err := d.readAll(&d.gzip, limit); err != nil {
			return err
		}
	}
	return nil
}

func (d *decompressor) decodeSnappy(data []byte, limit int) error {
	if len(data) < xerialHeaderSize || !bytes.HasPrefix(data, []byte(xerialPrefix)) {
		return d.decodeSnappyBlock(data, limit)
	}
	for data = data[xerialHeaderSize:]; len(data) > 0; {
		if len(data) < 4 || int64(be.Uint32(data)) > int64(len(data)-4) {
			return io.ErrUnexpectedEOF
		}
		end := 4 + int(be.Uint32(data))
		if err := d.decodeSnappyBlock(data[4:end], limit); err != nil {
			return err
		}
		data = data[end:]
	}
	return nil
}

func (d *decompressor) decodeSnappyBlock(block []byte, limit int) error {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return err
	}
	if n > limit-len(d.buf) {
		return ErrTooLarge
	}
	d.grow(n, limit)
	start := len(d.buf)
	d.buf = d.buf[:start+n]
	// The default decoder also accepts the extensions of package s2, which consumers cannot read.
	_, err = snappy.DecodeStrict(d.buf[start:], block)
	return err
}

// decodeZstd decodes into the buffer, and starts over with a larger one if that is too small. A streaming decoder would allocate
// whatever window the frame asks for.
func (d *decompressor) decodeZstd(data []byte, limit int) (err error) {
	if d.zstd == nil {
		d.bubbled = bubble.Active()
		if d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)); err != nil {
			return err
		}
	}
	for d.grow(1, limit); ; d.grow(cap(d.buf)+1, limit) {
		out, err := d.zstd.DecodeAll(data, d.buf)
		if err == nil {
			d.buf = out
			return nil
		}
		// If the buffer fills up within a block, the decoder reports the same error as for a corrupt one.
		if mayBeFull := cap(d.buf)-len(out) < maxZstdBlock; !mayBeFull && !errors.Is(err, zstd.ErrDecoderSizeExceeded) {
			return err
		}
		if cap(d.buf) > limit {
			return ErrTooLarge
		}
	}
}
