package recordtest

import (
	"bytes"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Transactional returns a copy of a record from Batch, Pack or Compress as part of a transaction.
func Transactional(batch []byte, producer txn.Producer, number txn.Number, sequence uint32) []byte {
	b, fields := bytes.Clone(batch), 184
	if record.IsPacked(b) {
		fields = 56
		kafka := b[256:]
		kafka[22] |= 0x10
		be.PutUint64(kafka[43:], uint64(producer.ID))
		be.PutUint16(kafka[51:], uint16(producer.Epoch))
		be.PutUint32(kafka[53:], sequence)
		digest, _ := record.VerifyPacked(b)
		record.StampPacked(b, digest, record.Position{Partition: 3, Offset: le.Uint64(b[8:]), Timestamp: le.Uint64(b[16:]), Term: 6}, 9)
	}
	le.PutUint64(b[fields:], uint64(producer.ID))
	le.PutUint16(b[fields+8:], uint16(producer.Epoch))
	le.PutUint16(b[fields+10:], 1)
	le.PutUint32(b[fields+12:], sequence)
	le.PutUint32(b[84:], 1)
	le.PutUint64(b[168:], uint64(number))
	return b
}

// Marker returns the record of partition 3 that ends a transaction.
func Marker(offset, timestamp uint64, producer txn.Producer, number txn.Number, commit bool) []byte {
	at := record.Position{Partition: 3, Offset: offset, Timestamp: timestamp}
	return record.AppendMarker(nil, at, txn.Marker{Producer: producer, Number: number, Commit: commit})
}

// Gap returns the record of partition 3 for count offsets without messages.
func Gap(base, timestamp uint64, count uint32) []byte {
	return record.AppendGap(nil, record.Position{Partition: 3, Offset: base, Timestamp: timestamp}, count)
}
