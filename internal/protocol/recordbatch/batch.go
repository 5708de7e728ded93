package recordbatch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Sizes within a batch.
const (
	// HeaderSize is the size of a batch without its records.
	HeaderSize = 61
	// PrefixSize is the number of leading bytes that the batch's CRC does not cover. They include what [Batch.Stamp] writes.
	PrefixSize = 21
)

// Positions of the header's fields.
const (
	offBaseOffset      = 0
	offLength          = 8
	offLeaderEpoch     = 12
	offMagic           = 16
	offCRC             = 17
	offAttributes      = 21
	offLastOffsetDelta = 23
	offBaseTimestamp   = 27
	offMaxTimestamp    = 35
	offProducerID      = 43
	offProducerEpoch   = 51
	offBaseSequence    = 53
	offCount           = 57
)

const magic = 2

// Bits of the attributes.
const (
	attrCodec         = 0x07
	attrAppendTime    = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
)

// The classes of errors, which correspond to Kafka's error codes.
var (
	// ErrCorrupt means that the length or the CRC of a batch is wrong.
	ErrCorrupt = errors.New("corrupt record batch")
	// ErrInvalid means that a batch arrived intact but is malformed.
	ErrInvalid = errors.New("invalid record batch")
	// ErrFormat means that the data is in one of the message formats that preceded record batches.
	ErrFormat = errors.New("unsupported message format")
	// ErrTooLarge means that the unpacked records exceed the caller's limit.
	ErrTooLarge = errors.New("record batch too large")
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Batch is a view of one record batch. Its methods need a whole header, which [Parse] guarantees.
type Batch []byte

// Parse returns the first batch in data and the bytes after it. It checks only the length and the format version.
func Parse(data []byte) (b Batch, rest []byte, err error) {
	if len(data) > offMagic && data[offMagic] != magic {
		return nil, data, fmt.Errorf("%w: version %d; only version 2 (Kafka 0.11 and later) is supported", ErrFormat, data[offMagic])
	}
	return split(data)
}

// split is Parse for any format version.
func split(data []byte) (b Batch, rest []byte, err error) {
	if len(data) < HeaderSize {
		return nil, data, fmt.Errorf("%w: %d bytes are less than a header", ErrCorrupt, len(data))
	}
	size := offLeaderEpoch + int64(be.Uint32(data[offLength:]))
	if size < HeaderSize || size > int64(len(data)) {
		return nil, data, fmt.Errorf("%w: the header declares %d bytes, and %d are present", ErrCorrupt, size, len(data))
	}
	return Batch(data[:size:size]), data[size:], nil
}

// BaseOffset returns the offset of the first record.
func (b Batch) BaseOffset() int64 { return int64(be.Uint64(b[offBaseOffset:])) }

// LeaderEpoch returns the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() int32 { return int32(be.Uint32(b[offLeaderEpoch:])) }

// Count returns the number of records.
func (b Batch) Count() int32 { return int32(be.Uint32(b[offCount:])) }

// ProducerID returns the id of an idempotent producer, or -1.
func (b Batch) ProducerID() int64 { return int64(be.Uint64(b[offProducerID:])) }

// ProducerEpoch returns the epoch of an idempotent producer, or -1.
func (b Batch) ProducerEpoch() int16 { return int16(be.Uint16(b[offProducerEpoch:])) }

// BaseSequence returns the sequence number of an idempotent producer's first record, or -1.
func (b Batch) BaseSequence() int32 { return int32(be.Uint32(b[offBaseSequence:])) }

// Codec returns the compression of the records.
func (b Batch) Codec() Codec { return Codec(b.attributes() & attrCodec) }

// Transactional reports whether the batch is part of a transaction.
func (b Batch) Transactional() bool { return b.attributes()&attrTransactional != 0 }

// Control reports whether the batch is a transaction marker.
func (b Batch) Control() bool { return b.attributes()&attrControl != 0 }

// Stamp writes the fields that the leader assigns. The CRC does not cover them.
func (b Batch) Stamp(baseOffset int64, leaderEpoch int32) {
	be.PutUint64(b[offBaseOffset:], uint64(baseOffset))
	be.PutUint32(b[offLeaderEpoch:], uint32(leaderEpoch))
}

// SetAppendTime gives all records the same timestamp, in milliseconds, of the type LogAppendTime. It recomputes the CRC, so b must have
// passed [Check], and changes what Check returns.
func (b Batch) SetAppendTime(timestamp int64) {
	be.PutUint16(b[offAttributes:], b.attributes()|attrAppendTime)
	be.PutUint64(b[offMaxTimestamp:], uint64(timestamp))
	be.PutUint32(b[offCRC:], b.computeCRC())
}

// CRC returns the checksum that the header states.
func (b Batch) CRC() uint32 { return be.Uint32(b[offCRC:]) }

func (b Batch) attributes() uint16 { return be.Uint16(b[offAttributes:]) }

func (b Batch) computeCRC() uint32 { return crc32.Checksum(b[PrefixSize:], castagnoli) }
