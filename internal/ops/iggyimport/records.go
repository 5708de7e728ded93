package iggyimport

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// Positions in a message's frame. Its checksum comes first, and covers the rest.
const (
	frameChecksumSize = 8
	frameOffsetDelta  = 24
)

// fingerprint identifies a message, wherever its batch was cut.
type fingerprint struct {
	offset, appended, produced uint64
	id                         wire.U128
	payload, headers           uint64
}

func fingerprintOf(m wire.MessageView) fingerprint {
	return fingerprint{m.Offset, m.Timestamp, m.OriginTimestamp, m.ID, xxh3.Hash(m.Payload), xxh3.Hash(m.HeadersBytes)}
}

// recordWriter turns polled batches into the records of a restore, whose offsets are consecutive.
type recordWriter struct {
	partition uint32
	next      uint64       // the offset after the records
	last      *fingerprint // of the last message; nil = there is none
	skipped   uint64       // offsets in gaps

	records  []byte
	messages uint64 // in records
}

// appendGap uses up the offsets before end.
func (w *recordWriter) appendGap(end, timestamp uint64) {
	for w.next < end {
		count := min(end-w.next, record.MaxGap)
		w.records = record.AppendGap(w.records, record.Position{Partition: w.partition, Offset: w.next, Timestamp: timestamp}, uint32(count))
		w.next, w.skipped = w.next+count, w.skipped+count
	}
}

// appendRange appends messages of a verified batch as a batch of their own. It copies the frames, because [wire.BatchBuilder] would
// replace an id of 0, and refuse an empty payload.
func (w *recordWriter) appendRange(polled wire.Batch, r wire.BatchRange) error {
	le := binary.LittleEndian
	first := polled.BaseOffset() + uint64(le.Uint32(polled[r.Start+frameOffsetDelta:]))
	w.appendGap(first, polled.BaseTimestamp())
	start := len(w.records)
	w.records = wire.AppendSlice(w.records, polled, r)
	b := wire.Batch(w.records[start:])
	frames := b.Frames()
	var last wire.MessageView
	for last = range b.Messages() {
		if last.Offset != w.next {
			return fmt.Errorf("source: a batch has offset %d in place of %d", last.Offset, w.next)
		}
		size := wire.MessageHeaderSize + len(last.Payload) + len(last.HeadersBytes)
		if first != polled.BaseOffset() { // the deltas of a stored batch start at 0
			le.PutUint32(frames[frameOffsetDelta:], uint32(w.next-first))
			le.PutUint64(frames, xxh3.Hash(frames[frameChecksumSize:size]))
		}
		frames, w.next = frames[size:], w.next+1
	}
	b.Stamp(w.partition, first, polled.BaseTimestamp())
	w.last, w.messages = new(fingerprintOf(last)), w.messages+uint64(r.Count)
	return nil
}
