package compaction

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// read runs one read, and once more after a repair. If the messages below end were deleted by retention meanwhile, its error is ignored.
func (p *pass) read(end uint64, read func() error) error {
	if err := p.host.Yield(); err != nil {
		return err
	}
	err := read()
	switch {
	case p.machine.Generation() != p.layout.Generation:
		return ErrPurged
	case err == nil || p.machine.Stats().FirstOffset >= end:
		return nil
	}
	if err := p.host.Repair(err); err != nil {
		return err
	}
	return read()
}

// scanImage visits the runs of the previous image, each with the position of its first message.
func (p *pass) scanImage(visit func(run *record.Run, position uint64) error) error {
	if p.layout.Image == nil {
		return nil
	}
	var next uint64
	for _, r := range p.layout.Image.Records {
		var runs record.Runs
		if err := p.read(r.Next, func() (err error) { runs, err = p.machine.KeptRuns(r); return err }); err != nil {
			return err
		}
		p.Read += uint64(r.Bytes)
		position := next
		for run := range runs.All() {
			run.Cleaned = cleanedAt(&run, p.imageEnd)
			if err := visit(&run, position); err != nil {
				return err
			}
			position += uint64(run.Count)
		}
		next += uint64(r.Messages)
	}
	return nil
}

// scanNew visits the batches that have visible messages from start up to the boundary.
func (p *pass) scanNew(visit func(reader.Record) error) error {
	return p.scanRecords(p.boundary, func(r reader.Record, hidden bool) error {
		if hidden {
			return nil
		}
		return visit(r)
	})
}

// scanRecords visits all records from start up to end, which must not exceed the stable offset. Markers, gaps and aborted batches are
// hidden.
func (p *pass) scanRecords(end uint64, visit func(r reader.Record, hidden bool) error) error {
	var out storedRecords
	defer out.Release()
	for next := p.start; next < end; next = out.Last + 1 {
		if err := p.read(end, func() error { return out.read(p.machine, next, p.RecordBytes) }); err != nil {
			return err
		}
		// Retention deletes only a prefix, so it cannot take a tombstone and leave an older value. Any other gap could, but a sole
		// replica has to go on without its oldest files.
		lost := next == p.start && p.machine.LacksStart()
		switch start := p.machine.Stats().FirstOffset; {
		case start >= end:
			return nil
		case out.Count == 0 || out.First > max(next, start) && !lost && out.Stored()[0].SparseEnd == 0 || p.machine.Image().Boundary() > p.start:
			return fmt.Errorf("the log changed at offset %d: %w", next, partition.ErrClosed)
		}
		p.Read += uint64(out.Bytes)
		for _, r := range out.Stored() {
			if r.First() >= end {
				return nil
			}
			if err := visit(r, out.hidden(r)); err != nil {
				return err
			}
		}
	}
	return nil
}

// hiddenEnd returns the header of the record with the last offset below the boundary, if that record is hidden.
func (p *pass) hiddenEnd() (h record.Header, hidden bool, err error) {
	var out storedRecords
	defer out.Release()
	if err := p.read(p.boundary, func() error { return out.read(p.machine, p.boundary-1, 1) }); err != nil || out.Count == 0 {
		return h, false, err
	}
	r := out.Stored()[0]
	h = record.DataHeader(r.Data)
	h.Term = r.Term
	return h, h.Offset < p.boundary && out.hidden(r), nil
}

// storedRecords is the result of one read of decided records.
type storedRecords struct{ partition.PollResult }

// read replaces the result, and sorts its Aborts for hidden.
func (s *storedRecords) read(machine *partition.Replica, from uint64, maxBytes int) error {
	err := machine.Poll(partition.PollQuery{
		Strategy: wire.FromOffset(from), Count: math.MaxUint32, MaxBytes: maxBytes, Isolation: partition.ReadCommitted, Form: reader.AsStored,
	}, &s.PollResult)
	slices.SortFunc(s.Aborts, compareAborts)
	return err
}

func compareAborts(a, b txn.Abort) int {
	return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), cmp.Compare(a.MarkerOffset, b.MarkerOffset))
}

// hidden reports whether a record of the result is a marker, a gap or an aborted batch.
func (s *storedRecords) hidden(r reader.Record) bool {
	if !r.Transactional {
		return record.IsMarker(r.Data)
	}
	producer, offset := int64(r.Sequence.Producer), record.BaseOffset(r.Data)
	i, _ := slices.BinarySearchFunc(s.Aborts, txn.Abort{ProducerID: producer, MarkerOffset: offset + 1}, compareAborts)
	return i < len(s.Aborts) && s.Aborts[i].ProducerID == producer && s.Aborts[i].FirstOffset <= offset
}

// eachKey visits the key of each message of a record; nil = it has none.
func (p *pass) eachKey(r reader.Record, visit func(offset uint64, key []byte) error) error {
	if record.IsPacked(r.Data) {
		return recordbatch.EachKey(r.Data[record.HeaderSize:], visit)
	}
	run, err := p.runOf(r)
	if err != nil {
		return err
	}
	for m := range run.Messages() {
		if err := visit(m.Offset, kafkarecord.Decode(&m).Key); err != nil {
			return err
		}
	}
	return nil
}

// plainSize bounds the size of the frames that runOf returns for a record.
func plainSize(r reader.Record) uint64 {
	if record.IsPacked(r.Data) {
		return uint64(record.UnpackedLength(r.Data))
	}
	return uint64(len(r.Data))
}

// runOf converts a record of any kind to messages, which are valid until the next call.
func (p *pass) runOf(r reader.Record) (run record.Run, err error) {
	b := wire.Batch(r.Data)
	run.AppendTime = r.AppendTime
	if record.IsPacked(b) {
		packed := recordbatch.Batch(b[record.HeaderSize:])
		if p.unpacked, err = recordbatch.AppendMessages(p.unpacked[:0], packed, p.layout.Partition, b.BaseTimestamp()); err != nil {
			return run, fmt.Errorf("unpack the Kafka batch at offset %d: %w", b.BaseOffset(), err)
		}
		b, run.AppendTime = p.unpacked, packed.HasAppendTime()
	}
	run.Base, run.Time, run.Origin, run.Term, run.Cleaned = b.BaseOffset(), b.BaseTimestamp(), b.OriginTimestamp(), r.Term, max(p.Now, 1)
	run.Count, run.Frames = b.Count(), b.Frames()
	return run, nil
}
