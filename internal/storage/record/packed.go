package record

import (
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
)

// A packed record is a header followed by one Kafka record batch, as its producer sent it except for the base offset and the leader
// epoch. The body may be encrypted, so the header repeats everything that the state machine needs.

// Header fields of a packed record.
const (
	offMaxTimestamp = 160
	offUnpacked     = 176
	packedFieldsEnd = 180
)

// Layout of a Kafka record batch (magic 2), which is big-endian.
const (
	kafkaLeaderEpoch    = 12
	kafkaCRCEnd         = 21 // the batch's own CRC covers the bytes from here on
	kafkaFirstTimestamp = 27
	kafkaProducer       = 43
	kafkaEpoch          = 51
	kafkaSequence       = 53
	kafkaCount          = 57
	kafkaHeaderSize     = 61
)

var be = binary.BigEndian

// Digest is the hash of the part of a packed record that stamping does not change. It lets the shard renew the checksum without reading
// the body.
type Digest uint64

// IsPacked reports whether the header of a data batch is that of a packed record.
func IsPacked(header []byte) bool { return le.Uint16(header[offStampKind:]) == dataKindPacked }

// Summary is what only the records of a Kafka batch reveal.
type Summary struct {
	MaxTimestamp int64  // milliseconds; some clients do not set it in the batch's header
	Unpacked     uint32 // length of the equivalent Iggy batch
}

// Pack writes the header of a packed record. The first HeaderSize bytes of record are overwritten, and the rest must be a valid Kafka
// batch.
func Pack(record []byte, sum Summary) Digest {
	header, batch := record[:HeaderSize], record[HeaderSize:]
	clear(header)
	origin := int64(be.Uint64(batch[kafkaFirstTimestamp:]))
	if be.Uint16(batch[kafkaAttributes:])&kafkaDeleteHorizon != 0 {
		origin = sum.MaxTimestamp
	}
	le.PutUint64(header[offOriginTime:], uint64(min(max(origin, 0), math.MaxInt64/1000))*1000)
	le.PutUint64(header[offBatchLength:], uint64(len(record)))
	le.PutUint32(header[offCount:], be.Uint32(batch[kafkaCount:]))
	le.PutUint32(header[offStampKind:], stampPacked)
	if id := be.Uint64(batch[kafkaProducer:]); int64(id) >= 0 {
		PutSequence(header, Sequence{Producer: id, Epoch: be.Uint16(batch[kafkaEpoch:]), First: be.Uint32(batch[kafkaSequence:])})
	}
	le.PutUint64(header[offMaxTimestamp:], uint64(sum.MaxTimestamp))
	le.PutUint32(header[offUnpacked:], sum.Unpacked)
	digest := digestOf(record)
	le.PutUint64(header[offChecksum:], packedChecksum(record, digest))
	return digest
}

// VerifyPacked reports whether an unencrypted packed record matches its checksum.
func VerifyPacked(record []byte) (Digest, bool) {
	if len(record) < HeaderSize+kafkaHeaderSize {
		return 0, false
	}
	digest := digestOf(record)
	return digest, packedChecksum(record, digest) == le.Uint64(record[offChecksum:])
}

// Position is where and when a batch enters a log.
type Position struct {
	Partition uint32
	Offset    uint64
	Timestamp uint64 // microseconds
	Term      uint64
}

// StampPacked writes the position and the user into a packed record, and renews its checksum. The term becomes the leader epoch.
func StampPacked(record []byte, digest Digest, at Position, user uint32) {
	le.PutUint64(record[offPartition:], uint64(at.Partition))
	le.PutUint64(record[offBaseOffset:], at.Offset)
	le.PutUint64(record[offBaseTimestamp:], at.Timestamp)
	le.PutUint64(record[offRequest:], 0)
	le.PutUint32(record[offUser:], user)
	clear(record[offFlags:offMaxTimestamp])
	le.PutUint64(record[offNumber:], 0)
	clear(record[packedFieldsEnd:HeaderSize])
	be.PutUint64(record[HeaderSize:], at.Offset)
	be.PutUint32(record[HeaderSize+kafkaLeaderEpoch:], uint32(LeaderEpoch(at.Term)))
	le.PutUint64(record[offChecksum:], packedChecksum(record, digest))
}

// LeaderEpoch is a Raft term as a Kafka leader epoch.
func LeaderEpoch(term uint64) int32 { return int32(min(term, math.MaxInt32)) }

// UnpackedLength returns the length of a packed record as an Iggy batch.
func UnpackedLength(header []byte) uint32 { return le.Uint32(header[offUnpacked:]) }

// MaxTimestamp returns the highest record timestamp of a packed record, in milliseconds.
func MaxTimestamp(header []byte) int64 { return int64(le.Uint64(header[offMaxTimestamp:])) }

// PackedFingerprint hashes the append time and the header of the Kafka batch from its CRC on, which excludes the leader epoch.
func PackedFingerprint(record []byte) uint64 {
	body := record[HeaderSize:]
	return xxh3.HashSeed(body[min(len(body), kafkaCRCEnd-4):min(len(body), kafkaHeaderSize)], BaseTimestamp(record))
}

func digestOf(record []byte) Digest { return Digest(xxh3.Hash(record[HeaderSize+kafkaCRCEnd:])) }

func packedChecksum(record []byte, digest Digest) uint64 {
	var buf [wireHeaderEnd + kafkaCRCEnd]byte
	b := append(appendChecksummedFields(buf[:0], record), record[HeaderSize:HeaderSize+kafkaCRCEnd]...)
	return xxh3.Hash(le.AppendUint64(b, uint64(digest)))
}
