package compressed

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/wire"
)

var le = binary.LittleEndian

// Kind is the record kind of a compressed batch.
const Kind = 4

// Layout of the header (docs/internals/storage-format.md).
const (
	headerSize = wire.BatchHeaderSize

	offPartition   = 0
	offBaseOffset  = 8
	offTimestamp   = 16
	offLength      = 32
	offChecksum    = 40
	offCount       = 48
	offKind        = 52
	offPlainLength = 176
	offCodec       = 180
	offBodySum     = 216

	kindAndVersion = Kind | 1<<16
	checksumSize   = 8
)

// Is reports whether b begins with the header of a compressed batch.
func Is(b []byte) bool { return len(b) >= headerSize && le.Uint16(b[offKind:]) == Kind }

// CodecOf returns the codec in the header of a batch, which is None for a plain one.
func CodecOf(b []byte) Codec {
	if !Is(b) {
		return None
	}
	return Codec(le.Uint32(b[offCodec:]))
}

// PlainLength returns the length of a batch after decompression, according to its header. For a plain batch it is len(b).
func PlainLength(b []byte) int64 {
	if !Is(b) {
		return int64(len(b))
	}
	return int64(le.Uint32(b[offPlainLength:]))
}

// Fields are what the header of a compressed batch has in the bytes that a plain batch reserves.
type Fields struct {
	plainLength uint32
	codec       Codec
	bodySum     uint64
}

// FieldsOf reads the fields of a compressed batch.
func FieldsOf(header []byte) Fields {
	return Fields{le.Uint32(header[offPlainLength:]), Codec(le.Uint32(header[offCodec:])), le.Uint64(header[offBodySum:])}
}

// Put writes the fields, and marks the header as that of an unencrypted compressed batch.
func (f Fields) Put(header []byte) {
	le.PutUint32(header[offKind:], kindAndVersion)
	le.PutUint32(header[offPlainLength:], f.plainLength)
	le.PutUint32(header[offCodec:], uint32(f.codec))
	le.PutUint64(header[offBodySum:], f.bodySum)
}

// Check verifies the lengths and both checksums of a compressed batch, without decompressing it.
func Check(b wire.Batch) error {
	if err := checkLengths(b); err != nil {
		return err
	}
	if bodyChecksum(b, CodecOf(b)) != le.Uint64(b[offBodySum:]) {
		return fmt.Errorf("%w: the body of the compressed batch is corrupt", wire.ErrInvalidBatchChecksum)
	}
	if batchChecksum(b) != b.Checksum() {
		return wire.ErrInvalidBatchChecksum
	}
	return nil
}

func checkLengths(b wire.Batch) error {
	count, length, plain := int64(b.Count()), int64(len(b)), PlainLength(b)
	switch {
	case !Is(b) || b.Length() != uint64(length):
		return fmt.Errorf("%w: not a compressed batch", wire.ErrInvalidCommand)
	case count == 0 || length <= headerSize+checksumSize*count || plain < headerSize+wire.MessageHeaderSize*count:
		return fmt.Errorf("%w: the compressed batch is too short for %d messages", wire.ErrInvalidFormat, count)
	case length > plain:
		return fmt.Errorf("%w: the compressed batch has %d bytes, more than its plain length of %d", wire.ErrInvalidFormat, length, plain)
	}
	return nil
}

// Stamp is wire.Batch.Stamp for a compressed batch that has passed Check.
func Stamp(b wire.Batch, partition uint32, baseOffset, baseTimestamp uint64) {
	le.PutUint64(b[offPartition:], uint64(partition))
	le.PutUint64(b[offBaseOffset:], baseOffset)
	le.PutUint64(b[offTimestamp:], baseTimestamp)
	le.PutUint64(b[offChecksum:], batchChecksum(b))
}

// splitBody returns the message checksums and the compressed frames of a batch that has passed checkLengths.
func splitBody(b wire.Batch) (sums, data []byte) {
	end := headerSize + checksumSize*int(b.Count())
	return b[headerSize:end], b[end:]
}

// batchChecksum computes the checksum of the plain batch.
func batchChecksum(b wire.Batch) uint64 {
	s := getScratch()
	defer s.release()
	sums, _ := splitBody(b)
	s.in = le.AppendUint64(append(s.in[:0], b[:offLength]...), uint64(PlainLength(b)))
	s.in = append(append(s.in, b[offCount:offKind]...), sums...)
	return xxh3.Hash(s.in)
}

// bodyChecksum is seeded with the codec, which no other checksum covers on the wire.
func bodyChecksum(b wire.Batch, codec Codec) uint64 {
	return xxh3.HashSeed(b[headerSize:], uint64(codec))
}
