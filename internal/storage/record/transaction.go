package record

import (
	"hash/crc32"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// A transactional batch is an Iggy batch, plain or compressed, or a packed record, with a flag, a transaction number and producer fields.
// A marker is a data record without a body. It either ends a transaction and takes one offset, or is a gap: it stands for a range of
// offsets that have no message. Markers are never encrypted.

const (
	offNumber         = 168 // of the transaction
	offMarkerProducer = 56
	offMarkerEpoch    = 64

	flagTransactional = 1
	flagCommit        = 2
	flagAbort         = 4
	flagGap           = 8

	kafkaCRC           = kafkaCRCEnd - 4
	kafkaAttributes    = kafkaCRCEnd
	kafkaTransactional = 0x10 // attribute
	kafkaDeleteHorizon = 0x40 // attribute: compaction has replaced the first timestamp
)

// MaxGap is the largest number of offsets that one gap covers.
const MaxGap = MaxKeptSpan

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// IsTransactional reports whether the header of a data record is that of a transactional batch. A marker is not one.
func IsTransactional(header []byte) bool {
	return header[offFlags]&flagTransactional != 0 && DataKind(header) != dataKindKept // a kept record has its own flags
}

// TransactionOf returns the transaction of a batch. It reports false for all other data records.
func TransactionOf(header []byte) (txn.Producer, txn.Number, bool) {
	if !IsTransactional(header) {
		return txn.Producer{}, 0, false
	}
	s, _, _ := SequenceOf(header)
	return txn.Producer{ID: int64(s.Producer), Epoch: int16(s.Epoch)}, txn.Number(le.Uint64(header[offNumber:])), true
}

// PutTransaction makes a batch with producer fields transactional. It must follow PutOrigin or StampPacked, which remove the
// transaction, and precede the encryption. No checksum of the batch changes.
func PutTransaction(header []byte, number txn.Number) {
	header[offFlags] |= flagTransactional
	le.PutUint64(header[offNumber:], uint64(number))
}

// ClearTransaction turns an unencrypted batch into a plain one, in place. In a packed record it also clears the transactional attribute
// of the Kafka batch, and renews both checksums. It does nothing to kept records and markers.
func ClearTransaction(record []byte) {
	if IsTransactional(record) {
		record[offFlags] &^= flagTransactional
		le.PutUint64(record[offNumber:], 0)
		ClearSequence(record)
	}
	if IsPacked(record) && clearKafkaTransaction(record[HeaderSize:]) {
		le.PutUint64(record[offChecksum:], packedChecksum(record, digestOf(record)))
	}
}

// clearKafkaTransaction makes a Kafka batch a plain one, and reports whether it was transactional.
func clearKafkaTransaction(batch []byte) bool {
	if len(batch) < kafkaHeaderSize || be.Uint16(batch[kafkaAttributes:])&kafkaTransactional == 0 {
		return false
	}
	be.PutUint16(batch[kafkaAttributes:], be.Uint16(batch[kafkaAttributes:])&^kafkaTransactional)
	be.PutUint32(batch[kafkaCRC:], crc32.Checksum(batch[kafkaCRCEnd:], castagnoli))
	return true
}

// IsMarker reports whether b begins with the header of a marker, which may be a gap. It accepts any length.
func IsMarker(b []byte) bool { return len(b) >= HeaderSize && DataKind(b) == dataKindMarker }

// IsGap reports whether b begins with the header of a gap. It accepts any length.
func IsGap(b []byte) bool { return IsMarker(b) && b[offFlags]&flagGap != 0 }

// MarkerOf reads the header of a marker that is not a gap. Durable is not stored.
func MarkerOf(header []byte) txn.Marker {
	return txn.Marker{
		Producer: txn.Producer{ID: int64(le.Uint64(header[offMarkerProducer:])), Epoch: int16(le.Uint16(header[offMarkerEpoch:]))},
		Number:   txn.Number(le.Uint64(header[offNumber:])),
		Commit:   header[offFlags]&flagCommit != 0,
	}
}

// AppendMarker appends the record that ends a transaction. The term of the position is not used.
func AppendMarker(dst []byte, at Position, m txn.Marker) []byte {
	flags := uint32(flagAbort)
	if m.Commit {
		flags = flagCommit
	}
	return appendMarker(dst, at, 1, flags, m)
}

// AppendGap appends a gap of 1 to MaxGap offsets. The term of the position is not used.
func AppendGap(dst []byte, at Position, count uint32) []byte {
	return appendMarker(dst, at, count, flagGap, txn.Marker{})
}

func appendMarker(dst []byte, at Position, count, flags uint32, m txn.Marker) []byte {
	dst = append(dst, make([]byte, HeaderSize)...)
	header := dst[len(dst)-HeaderSize:]
	le.PutUint64(header[offPartition:], uint64(at.Partition))
	le.PutUint64(header[offBaseOffset:], at.Offset)
	le.PutUint64(header[offBaseTimestamp:], at.Timestamp)
	le.PutUint64(header[offBatchLength:], HeaderSize)
	le.PutUint32(header[offCount:], count)
	le.PutUint32(header[offStampKind:], stampMarker)
	le.PutUint64(header[offMarkerProducer:], uint64(m.Producer.ID))
	le.PutUint16(header[offMarkerEpoch:], uint16(m.Producer.Epoch))
	le.PutUint32(header[offFlags:], flags)
	le.PutUint64(header[offNumber:], uint64(m.Number))
	le.PutUint64(header[offChecksum:], markerChecksum(header))
	return dst
}

// markerChecksum protects a gap in a backup, which has no hash chain.
func markerChecksum(header []byte) uint64 {
	var buf [HeaderSize]byte
	b := append(appendChecksummedFields(buf[:0], header), header[wireHeaderEnd:offTerm]...)
	return xxh3.Hash(append(b, header[offKey:offChainAfter]...))
}

// VerifyMarker reports whether a record is a marker or a gap exactly as AppendMarker or AppendGap writes it, apart from the term, index
// and chain values and the source epoch of a gap. It accepts any input.
func VerifyMarker(record []byte) bool {
	if len(record) != HeaderSize || !IsMarker(record) {
		return false
	}
	var buf [HeaderSize]byte
	at := Position{Partition: le.Uint32(record[offPartition:]), Offset: BaseOffset(record), Timestamp: BaseTimestamp(record)}
	var want []byte
	switch m, count := MarkerOf(record), MessageCount(record); {
	case IsGap(record) && count > 0 && count <= MaxGap:
		want = AppendGap(buf[:0], at, count)
		PutSourceEpoch(want, SourceEpoch(record))
	case m.Number != 0:
		want = AppendMarker(buf[:0], at, m)
	default:
		return false
	}
	return string(record[:offTerm]) == string(want[:offTerm]) && string(record[offKey:offChainAfter]) == string(want[offKey:offChainAfter])
}
