package compressed

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/whippetmq/whippet/internal/base/bubble"
)

// Codec is a compression algorithm.
type Codec uint32

// The codecs, with their numbers in a batch header.
const (
	None Codec = iota
	LZ4
	Zstd
)

// String returns the codec's name.
func (c Codec) String() string {
	switch c {
	case None:
		return "none"
	case LZ4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return fmt.Sprintf("codec %d", uint32(c))
}

// ParseCodec returns the codec that has a name.
func ParseCodec(name string) (Codec, error) {
	for c := None; c <= Zstd; c++ {
		if name == c.String() {
			return c, nil
		}
	}
	return None, fmt.Errorf("unknown compression codec %q: use none, lz4 or zstd", name)
}

const (
	// zstdWindow bounds the history that a pooled encoder keeps.
	zstdWindow = 1 << 20
	// DecodeSlack is the spare capacity that Decompress needs after its output. Without it the Zstandard decoder takes a slower path.
	DecodeSlack = 64
	// maxPooledScratch bounds each buffer that the pool keeps.
	maxPooledScratch = 8 << 20
)

// scratch holds buffers and the state of each codec for reuse.
type scratch struct {
	in, out []byte
	lz4     *lz4.Compressor
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	bubbled bool // the encoder or the decoder was created in a synctest bubble, and must not be reused
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

func getScratch() *scratch { return scratches.Get().(*scratch) }

func (s *scratch) release() {
	if max(cap(s.in), cap(s.out)) > maxPooledScratch {
		s.in, s.out = nil, nil
	}
	if s.bubbled {
		s.encoder, s.decoder, s.bubbled = nil, nil, false
	}
	scratches.Put(s)
}

// encode appends the compressed form of s.in to s.out.
func (s *scratch) encode(codec Codec) (err error) {
	if codec == LZ4 {
		if s.lz4 == nil {
			s.lz4 = new(lz4.Compressor)
		}
		at, bound := len(s.out), lz4.CompressBlockBound(len(s.in))
		s.out = slices.Grow(s.out, bound)
		n, err := s.lz4.CompressBlock(s.in, s.out[at:at+bound])
		s.out = s.out[:at+n]
		return err
	}
	if s.encoder == nil {
		s.bubbled = bubble.Active()
		s.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false), zstd.WithWindowSize(zstdWindow))
		if err != nil {
			return err
		}
	}
	s.out = s.encoder.EncodeAll(s.in, s.out)
	return nil
}

// decode fills dst, and fails unless data decodes to exactly that many bytes. It may overwrite the spare capacity of dst.
func (s *scratch) decode(codec Codec, dst, data []byte) (err error) {
	var n int
	if codec == LZ4 {
		n, err = lz4.UncompressBlock(data, dst)
	} else {
		n, err = s.decodeZstd(dst, data)
	}
	if err == nil && n != len(dst) {
		return fmt.Errorf("it decompresses to %d bytes", n)
	}
	return err
}

func (s *scratch) decodeZstd(dst, data []byte) (n int, err error) {
	if err := checkSingleFrame(data); err != nil {
		return 0, err
	}
	if s.decoder == nil {
		s.bubbled = bubble.Active()
		// DecodeAll uses its output as the window, and the limit keeps that within the capacity of dst.
		if s.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)); err != nil {
			return 0, err
		}
	}
	out, err := s.decoder.DecodeAll(data, dst[:0])
	if len(out) > 0 && &out[0] != &dst[0] {
		copy(dst, out)
	}
	return len(out), err
}

// checkSingleFrame fails unless data is exactly one Zstandard frame (RFC 8878). The decoder would accept more frames, and skippable ones.
func checkSingleFrame(data []byte) error {
	const blockHeaderSize, rleBlock, frameChecksumSize = 3, 1, 4
	var h zstd.Header
	if err := h.Decode(data); err != nil {
		return err
	}
	if h.Skippable {
		return errors.New("the frame is skippable")
	}
	end := h.HeaderSize
	for last := false; !last; {
		if end+blockHeaderSize > len(data) {
			return errors.New("the frame is truncated")
		}
		block := int(le.Uint16(data[end:])) | int(data[end+2])<<16
		size := block >> 3
		if block>>1&3 == rleBlock {
			size = 1
		}
		end, last = end+blockHeaderSize+size, block&1 != 0
	}
	if h.HasCheckSum {
		end += frameChecksumSize
	}
	if end < len(data) {
		return fmt.Errorf("%d bytes follow the frame", len(data)-end)
	}
	return nil
}
