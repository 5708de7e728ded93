package record

import "slices"

// A sparse record holds mirrored messages whose offsets have holes. It has the layout of a kept record, but is read in log order and
// belongs to no image. Its last offset always has a message, so a read that begins inside it returns something.

const (
	offSparseFloor = offKeptPass // the lowest append time of its messages
	offSourceEpoch = 224         // in any mirrored record: the source's leader epoch plus one
)

// IsSparse reports whether b begins with the header of a sparse record. It accepts any length.
func IsSparse(b []byte) bool { return len(b) >= HeaderSize && DataKind(b) == dataKindSparse }

// FinishSparse returns the sparse record that covers the offsets from base up to the last message that was added, and empties the builder.
// The record is valid after StampSparse.
func (w *KeptBuilder) FinishSparse(base uint64, messages uint32) []byte {
	record := w.Finish(nil, 0, Kept{Base: base, Next: w.next, Messages: messages})
	le.PutUint32(record[offStampKind:], stampSparse)
	return record
}

// StampSparse sets the partition and the range of append times of an unencrypted sparse record, and renews its checksum. DecodeSparse
// clamps the runs to that range, so admission need not decompress them.
func StampSparse(record []byte, partition uint32, floor, newest uint64) {
	le.PutUint64(record[offPartition:], uint64(partition))
	le.PutUint64(record[offSparseFloor:], floor)
	le.PutUint64(record[offBaseTimestamp:], newest)
	le.PutUint64(record[offChecksum:], keptChecksum(record))
}

// DecodeSparse is DecodeKept for a sparse record that was appended in a term. The append times of its runs ascend.
func DecodeSparse(record []byte, term uint64) (Runs, error) {
	runs, err := DecodeKept(record)
	if err != nil {
		return nil, err
	}
	k, at := KeptOf(record), 0
	next, floor := k.Base, le.Uint64(record[offSparseFloor:])
	for run := range runs.All() {
		if run.First() < next {
			return nil, ErrMalformedKept
		}
		next, floor = run.Next(), min(max(floor, run.Time), k.Time)
		le.PutUint64(runs[at+offRunTime:], floor)
		le.PutUint64(runs[at+offRunTerm:], term)
		at += runHeaderSize + len(run.Frames)
	}
	if next != k.Next {
		return nil, ErrMalformedKept
	}
	return runs, nil
}

// ExportSparse removes from a decrypted sparse record, in place, what has no meaning in another log.
func ExportSparse(record []byte) {
	clear(record[offTerm:offExtension])
	clear(record[offChainAfter:HeaderSize])
	PutSourceEpoch(record, -1)
}

// verifySparse is VerifyKept after the checksum. Unused fields must be zero, since other kinds keep producers and transactions there.
func verifySparse(record []byte) error {
	unused := slices.Concat(record[offClient:offFlags], record[offTerm:offUnpacked], record[packedFieldsEnd:offKeptMessages])
	if slices.Max(unused) != 0 || le.Uint32(record[offStampKind:]) != stampSparse || le.Uint32(record[offFlags:])&^keptCompressed != 0 {
		return ErrMalformedKept
	}
	_, err := DecodeSparse(record, 0)
	return err
}

// SourceEpoch returns the leader epoch that the last offset of a mirrored record has at the source, or -1.
func SourceEpoch(header []byte) int32 { return int32(le.Uint32(header[offSourceEpoch:]) - 1) }

// PutSourceEpoch sets that epoch in a stamped, unencrypted data record, and renews a checksum that covers it.
func PutSourceEpoch(record []byte, epoch int32) {
	le.PutUint32(record[offSourceEpoch:], uint32(max(epoch, -1))+1)
	switch {
	case IsMarker(record):
		le.PutUint64(record[offChecksum:], markerChecksum(record))
	case IsSparse(record):
		le.PutUint64(record[offChecksum:], keptChecksum(record))
	}
}
