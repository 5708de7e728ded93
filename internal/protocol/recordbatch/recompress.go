package recordbatch

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/whippetmq/whippet/internal/base/bubble"
)

const (
	// minSavingShare: compression must save one part in this many, or it is not worth its cost to readers.
	minSavingShare = 16
	// zstdWindow bounds the memory of the encoder and of the consumers' decoders.
	zstdWindow = 512 << 10
	// snappyBlock is the block size of Java's snappy library.
	snappyBlock = 32 << 10

	// EncoderMemory is an estimate of the state of one encoder. In addition it needs scratch space of up to twice the batch.
	EncoderMemory = 2 << 20
)

// compressor holds a buffer and the state of each codec for reuse.
type compressor struct {
	buf  bytes.Buffer
	gzip *gzip.Writer
	lz4  *lz4.Writer
	zstd *zstd.Encoder

	bubbled bool // zstd was created in a synctest bubble, and must not be reused
}

var compressors = sync.Pool{New: func() any { return new(compressor) }}

// Compress compresses the records of an uncompressed batch in place, and returns the shorter batch. Only the length,
// the CRC and the codec change in its header. It returns b unchanged if that saves too little. b must have passed [Check].
func Compress(b Batch, codec Codec) Batch {
	c := compressors.Get().(*compressor)
	defer c.release()
	records := b[HeaderSize:]
	packed, err := c.compress(records, codec)
	if err != nil || len(packed) >= len(records)-len(records)/minSavingShare {
		return b
	}
	b = append(b[:HeaderSize], packed...)
	b.setCodec(codec)
	return b
}

// Decompress returns an uncompressed copy of a stored batch.
func Decompress(b Batch) (Batch, error) {
	d := acquireDecompressor()
	defer d.release()
	records, err := d.decompress(b, MaxUnpackedSize)
	if err != nil {
		return nil, err
	}
	b = slices.Concat(b[:HeaderSize], records)
	b.setCodec(Uncompressed)
	return b, nil
}

// setCodec updates the header after the records have been replaced.
func (b Batch) setCodec(codec Codec) {
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	be.PutUint16(b[offAttributes:], b.attributes()&^attrCodec|uint16(codec))
	be.PutUint32(b[offCRC:], b.computeCRC())
}

func (c *compressor) release() {
	if c.bubbled {
		c.zstd, c.bubbled = nil, false
	}
	if c.buf.Cap() <= maxPooledBuffer {
		compressors.Put(c)
	}
}

// compress returns one frame, which is valid until c is released.
func (c *compressor) compress(data []byte, codec Codec) (frame []byte, err error) {
	c.buf.Reset()
	c.buf.Grow(lz4.CompressBlockBound(len(data)) + HeaderSize) // enough for any frame that saves space
	switch codec {
	case Gzip:
		err = c.encodeGzip(data)
		return c.buf.Bytes(), err
	case Snappy:
		return appendSnappy(c.buf.AvailableBuffer(), data), nil
	case LZ4:
		err = c.encodeLZ4(data)
		return c.buf.Bytes(), err
	case Zstd:
		if c.zstd == nil {
			c.bubbled = bubble.Active()
			c.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
				zstd.WithWindowSize(zstdWindow), zstd.WithEncoderCRC(false))
			if err != nil {
				return nil, err
			}
		}
		return c.zstd.EncodeAll(data, c.buf.AvailableBuffer()), nil
	}
	return nil, fmt.Errorf("cannot compress with codec %d", codec)
}

func (c *compressor) encodeGzip(data []byte) error {
	if c.gzip == nil {
		c.gzip = gzip.NewWriter(nil)
	}
	c.gzip.Reset(&c.buf)
	if _, err := c.gzip.Write(data); err != nil {
		return err
	}
	return c.gzip.Close()
}

// appendSnappy uses the framing of Java's library, which every consumer reads.
func appendSnappy(dst, data []byte) []byte {
	const version = 1
	dst = be.AppendUint32(be.AppendUint32(append(dst, xerialPrefix...), version), version)
	var packed []byte
	for block := range slices.Chunk(data, snappyBlock) {
		packed = snappy.Encode(packed[:cap(packed)], block)
		dst = append(be.AppendUint32(dst, uint32(len(packed))), packed...)
	}
	return dst
}

// encodeLZ4 writes independent blocks of 64 KiB, as Kafka does. The batch's CRC makes a content checksum redundant.
func (c *compressor) encodeLZ4(data []byte) error {
	if c.lz4 == nil {
		c.lz4 = lz4.NewWriter(nil)
	}
	c.lz4.Reset(&c.buf)
	if err := c.lz4.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)); err != nil {
		return err
	}
	if _, err := c.lz4.Write(data); err != nil {
		return err
	}
	return c.lz4.Close()
}
