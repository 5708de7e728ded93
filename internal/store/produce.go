package store

import (
	"context"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/internal/recordbatch"
	"github.com/whippetmq/whippet/internal/segment"
	"github.com/whippetmq/whippet/wire"
)

// maxPooledRecord bounds the buffer that a produceOp keeps. Kafka's clients send batches of up to about 1 MiB by default.
const maxPooledRecord = 2 << 20

// produceOp is a Kafka batch in flight.
type produceOp struct {
	partition.Send

	record []byte
	part   *Partition
	to     Answer
}

var produceOps sync.Pool

// Produce appends a Kafka batch on the primary, in the order of the calls. b must have passed recordbatch.Check, and is copied. If the
// status is 0, to gets the outcome. A repeated batch of an idempotent producer gets its first offset and no timestamp.
func (p *Partition) Produce(
	ctx context.Context, user uint32, b recordbatch.Batch, sum recordbatch.Summary, how Submit, to Answer,
) wire.ErrorCode {
	if !p.AwaitStart(ctx, StartWait) {
		return wire.ErrTransientNotAccepted
	}
	op, ok := produceOps.Get().(*produceOp)
	if !ok {
		op = &produceOp{}
		op.Owner, op.Done = op, func(s *partition.Send) { s.Owner.(*produceOp).complete() }
	}
	op.part, op.to, op.User = p, to, user
	op.record = append(slices.Grow(op.record[:0], segment.HeaderSize+len(b))[:segment.HeaderSize], b...)
	op.Pack(op.record, packedSummary(sum))
	code := p.Send(ctx, &op.Send, how)
	if code != 0 {
		op.recycle()
	}
	return code
}

func packedSummary(sum recordbatch.Summary) segment.Summary {
	return segment.Summary{MaxTimestamp: sum.MaxTimestamp, Unpacked: uint32(sum.UnpackedSize)}
}

// complete may run on the group's goroutine.
func (op *produceOp) complete() {
	part, to, o, code := op.part, op.to, op.part.SendOutcome(&op.Send), partition.StatusOf(op.Err)
	op.recycle()
	switch {
	case part.NeedsConfirmation(code):
		part.ConfirmRefusal(code, func(code wire.ErrorCode) { to.Done(Outcome{Err: code}) })
	case code != 0:
		to.Done(Outcome{Err: code})
	default:
		to.Done(o)
	}
}

func (op *produceOp) recycle() {
	op.Reset()
	op.part, op.to = nil, nil
	if cap(op.record) <= maxPooledRecord {
		produceOps.Put(op)
	}
}

// unpack converts a packed record to the Iggy batch that polls return.
func unpack(record []byte) ([]byte, error) {
	header, batch := wire.Batch(record), recordbatch.Batch(record[segment.HeaderSize:])
	dst := make([]byte, 0, segment.UnpackedLength(record))
	return recordbatch.AppendMessages(dst, batch, uint32(header.PartitionID()), header.BaseTimestamp())
}

// repack checks a packed record of a backup as if a producer had sent it, and rebuilds its header around its position.
func repack(record partition.Exported) error {
	if err := record.Verify(); err != nil {
		return err
	}
	batch, rest, err := recordbatch.Parse(record[segment.HeaderSize:])
	if err != nil || len(rest) > 0 {
		return wire.ErrInvalidCommand
	}
	sum, err := recordbatch.Check(batch, recordbatch.MaxUnpackedSize)
	if err != nil {
		return wire.ErrInvalidCommand
	}
	header := wire.Batch(record)
	at := segment.Position{Partition: uint32(header.PartitionID()), Offset: header.BaseOffset(), Timestamp: header.BaseTimestamp()}
	segment.StampPacked(record, segment.Pack(record, packedSummary(sum)), at, 0)
	return nil
}
