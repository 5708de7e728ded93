package store

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/timeindex"
	"github.com/whippetmq/whippet/wire"
)

// maxUnsavedSpans is how much of a time index may wait for the next checkpoint, which an idle partition does not write.
const maxUnsavedSpans = 64

// CompleteTimeIndex reads the local records that the replica's time index does not describe exactly. It calls pause after each read, and
// stops if that returns false. It skips what it cannot read: reporting and repairing that is left to consumers and the scrub.
func (p *Partition) CompleteTimeIndex(ctx context.Context, pause func() bool) {
	limit := p.machine.NextOffset()
	if limit == 0 {
		return
	}
	index := p.machine.TimeIndex()
	for from := uint64(0); p.Running() && !p.Fenced() && p.machine.TimeIndex() == index; {
		first, end, ok := index.NextLoose(max(from, p.machine.Stats().FirstOffset, p.machine.Manifest().Offloaded()))
		if !ok || first >= limit {
			break
		}
		from = end
		if span, err := p.readSpan(ctx, first); err == nil && span.End > first {
			p.machine.RefineTimeIndex(index, span)
			from = span.End
		}
		if !pause() {
			return
		}
	}
	if index.Unsaved() >= maxUnsavedSpans*timeindex.SpanBytes() {
		p.raft.SaveHint()
	}
}

// readSpan reads the records of about one span from an offset on.
func (p *Partition) readSpan(ctx context.Context, from uint64) (timeindex.Span, error) {
	res, err := p.store.NewBudget(nil).Reserve(ctx, int(timeindex.SpanBytes()))
	defer res.Cancel()
	var read partition.PollResult
	defer read.Release()
	for q := storedQuery(wire.FromOffset(from), res.Bytes, ReadUncommitted); err == nil; {
		q.MaxBatch = res.Bytes
		err = p.machine.Poll(q, &read)
		large, ok := errors.AsType[*reader.LargeError](err)
		if !ok {
			break
		}
		err = res.resize(ctx, large.Size)
	}
	span := timeindex.Span{First: from, End: read.Next, Newest: timeindex.None, Bytes: int64(read.Bytes)}
	for _, r := range read.Stored() {
		span.Newest = max(span.Newest, timeindex.SpanOf(r.Data).Newest)
	}
	return span, err
}
