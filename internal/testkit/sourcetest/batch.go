package sourcetest

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

const codecBits = 0x07

// Positions in an encoded batch.
const lengthAt, epochAt, checksumAt, attributesAt = 8, 12, 17, 21

// Record is a record of a partition. An empty key or value is null, so a record without a value is a tombstone.
type Record struct {
	Offset     int64 // ignored by appends
	Key, Value string
}

// batch is immutable once it is in a log.
type batch struct {
	kmsg.RecordBatch

	encoded []byte
	records []kmsg.Record // those that can be decoded
	txn     *Transaction  // nil = none
}

func newBatch(records []Record) *batch {
	now := time.Now().UnixMilli()
	b := &batch{RecordBatch: kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(len(records) - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}}
	for i, r := range records {
		key, value := append([]byte(nil), r.Key...), append([]byte(nil), r.Value...)
		b.records = append(b.records, kmsg.Record{OffsetDelta: int32(i), Key: key, Value: value})
	}
	return b
}

// decodeBatch also returns a batch for invalid bytes.
func decodeBatch(encoded []byte) (b *batch, valid bool) {
	b = &batch{encoded: slices.Clone(encoded)}
	if b.ReadFrom(b.encoded) != nil {
		return b, false
	}
	rest, err := kgo.DefaultDecompressor().Decompress(b.Records, kgo.CompressionCodecType(b.Attributes&codecBits))
	for err == nil && len(rest) > 0 {
		var r kmsg.Record
		length, n := binary.Varint(rest)
		if n <= 0 || length < 0 || length > int64(len(rest)-n) || r.ReadFrom(rest) != nil {
			return b, false
		}
		b.records, rest = append(b.records, r), rest[n+int(length):]
	}
	return b, err == nil && len(b.records) == int(b.LastOffsetDelta)+1 && uint32(b.CRC) == b.checksum()
}

func (b *batch) checksum() uint32 {
	return crc32.Checksum(b.encoded[attributesAt:], crc32.MakeTable(crc32.Castagnoli))
}

// encode encodes the records without compression.
func (b *batch) encode() *batch {
	b.Attributes, b.NumRecords, b.Records = b.Attributes&^codecBits, int32(len(b.records)), nil
	for _, r := range b.records {
		r.Length = 0
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	b.encoded = b.AppendTo(nil)
	binary.BigEndian.PutUint32(b.encoded[lengthAt:], uint32(len(b.encoded)-epochAt))
	binary.BigEndian.PutUint32(b.encoded[checksumAt:], b.checksum())
	return b
}

func (b *batch) stamp(offset int64, epoch int32) {
	b.FirstOffset, b.PartitionLeaderEpoch = offset, epoch
	binary.BigEndian.PutUint64(b.encoded, uint64(offset))
	binary.BigEndian.PutUint32(b.encoded[epochAt:], uint32(epoch))
}

func (b *batch) next() int64 { return b.FirstOffset + int64(max(0, b.LastOffsetDelta)) + 1 }

func (b *batch) isMarker() bool { return b.Attributes&recordtest.Control != 0 }

func (b *batch) isCommitted() bool { return !b.isMarker() && (b.txn == nil || b.txn.committed) }

// committedRecords returns those in a range of offsets.
func committedRecords(batches []*batch, from, to int64) (records []Record) {
	for _, b := range batches {
		for _, r := range b.records {
			if offset := b.FirstOffset + int64(r.OffsetDelta); b.isCommitted() && from <= offset && offset < to {
				records = append(records, Record{offset, string(r.Key), string(r.Value)})
			}
		}
	}
	return records
}
