package backup

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// shifter raises the offsets of exported records by a constant, and changes nothing else of their messages. Its output covers every
// offset, so the end of a copy tells where in the source to continue.
type shifter struct {
	partition uint32
	by        uint64
	next      uint64 // the first offset of the source that out does not cover
	out       []byte
}

// addAll adds what the records have from s.next on.
func (s *shifter) addAll(records []byte) error {
	for len(records) > 0 {
		b, rest, err := partition.ParseExported(records)
		if err == nil {
			err = s.add(b)
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", s.next, err)
		}
		records = rest
	}
	return nil
}

func (s *shifter) add(b partition.Exported) error {
	err := b.Verify() // the new checksum would hide corruption
	if err != nil || b.End() <= s.next {
		return err
	}
	base := wire.Batch(b).BaseOffset()
	appended := wire.Batch(b).BaseTimestamp()
	switch {
	case b.Gap():
		s.skipTo(b.End(), appended)
	case b.Kept(), b.Sparse():
		runs, err := decodeRuns(b)
		if err != nil {
			return err
		}
		s.addSurvivors(b, runs.All())
	case b.Plain() && wire.Batch(b).FirstDelta() != 0:
		return fmt.Errorf("the server returned only a part of the batch at offset %d", base)
	case base < s.next: // the log starts inside it
		run, err := s.runOf(b)
		if err != nil {
			return err
		}
		s.addSurvivors(b, slices.Values([]record.Run{run}))
	default:
		s.skipTo(base, appended)
		s.addBatch(b)
	}
	return nil
}

// skipTo covers offsets without messages.
func (s *shifter) skipTo(offset, timestamp uint64) {
	for s.next < offset {
		count := min(offset-s.next, record.MaxKeptSpan)
		s.out = record.AppendGap(s.out, record.Position{Partition: s.partition, Offset: s.next + s.by, Timestamp: timestamp}, uint32(count))
		s.next += count
	}
}

func (s *shifter) addBatch(b partition.Exported) {
	at := record.Position{Partition: s.partition, Offset: s.next + s.by, Timestamp: wire.Batch(b).BaseTimestamp()}
	s.next = b.End()
	s.out = append(s.out, b...)
	moved := s.out[len(s.out)-len(b):]
	switch {
	case b.Packed():
		digest, _ := record.VerifyPacked(moved)
		record.StampPacked(moved, digest, at, 0)
	case b.Plain():
		wire.Batch(moved).Stamp(at.Partition, at.Offset, at.Timestamp)
	default:
		compressed.Stamp(moved, at.Partition, at.Offset, at.Timestamp)
	}
}

// addSurvivors adds the messages that compaction or a deletion has left of b as a sparse record. A kept record could only begin a
// partition.
func (s *shifter) addSurvivors(b partition.Exported, runs iter.Seq[record.Run]) {
	var builder record.KeptBuilder
	var count uint32
	var first, end, newest uint64
	oldest := uint64(math.MaxUint64)
	for run := range runs {
		moved := record.Run{Base: run.Base + s.by, Time: run.Time, Origin: run.Origin, AppendTime: run.AppendTime}
		for m, frame := range run.Messages() {
			if m.Offset < s.next {
				continue
			}
			if count == 0 {
				first = m.Offset
			}
			builder.Add(&moved, frame)
			count++
			end = m.Offset + 1
			oldest = min(oldest, run.Time)
			newest = max(newest, run.Time)
		}
	}
	if count > 0 {
		s.skipTo(first, oldest)
		sparse := builder.FinishSparse(first+s.by, count)
		record.StampSparse(sparse, s.partition, oldest, newest)
		s.out = append(s.out, sparse...)
		s.next = end
	}
	s.skipTo(b.End(), wire.Batch(b).BaseTimestamp())
}

// runOf returns the messages of a plain, compressed or packed batch.
func (s *shifter) runOf(b partition.Exported) (run record.Run, err error) {
	plain := wire.Batch(b)
	switch {
	case b.Packed():
		packed := recordbatch.Batch(b[record.HeaderSize:])
		run.AppendTime = packed.HasAppendTime()
		plain, err = recordbatch.AppendMessages(nil, packed, s.partition, plain.BaseTimestamp())
	case !b.Plain():
		plain, err = compressed.Decompress(nil, plain, int(compressed.PlainLength(b)))
	}
	if err != nil {
		return run, err
	}
	run.Base = plain.BaseOffset()
	run.Time = plain.BaseTimestamp()
	run.Origin = plain.OriginTimestamp()
	run.Count = plain.Count()
	run.Frames = plain.Frames()
	return run, nil
}

func decodeRuns(b partition.Exported) (record.Runs, error) {
	if b.Sparse() {
		return record.DecodeSparse(b, 0)
	}
	return record.DecodeKept(b)
}
