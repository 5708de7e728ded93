package store

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/timeindex"
	"github.com/whippetmq/whippet/wire"
)

// recordTimes is the state of a partition's searches by time.
type recordTimes struct {
	// searching guards scanned. A search may wait for memory, so the next one must be able to give up, unlike on a mutex.
	searching atomic.Bool
	queued    memory.Waiters
	scanned   scannedRanges
}

// SearchRecordTime is [Partition.ListOffsets] by the timestamps that Kafka clients see in the records; [NewestRecord] finds the highest.
// It reads and indexes the records that the time index lacks. If ctx ends first, the error is [wire.ErrTransientNotCommitted], and the next
// search continues there. Markers are never found, and aborted records are, as in Kafka. It may fail with ErrLoading.
func (p *Partition) SearchRecordTime(
	ctx context.Context, t *metadata.Topic, timestamp int64, level Isolation, budget *Budget,
) (ListedOffset, error) {
	if !p.times.queued.Wait(ctx.Done(), func() bool { return p.times.searching.CompareAndSwap(false, true) }) {
		return noOffset(), wire.ErrTransientNotCommitted
	}
	defer p.times.queued.Wake()
	defer p.times.searching.Store(false)
	stats, err := p.primaryStats(ctx, t)
	if err != nil {
		return noOffset(), err
	}
	index := p.machine.TimeIndex()
	read := func(from uint64, visit func(ListedOffset)) (uint64, error) {
		span, err := p.readTimestamps(ctx, t, from, budget, visit)
		if err == nil {
			p.machine.RefineTimeIndex(index, span)
		}
		return span.End, err
	}
	search := tieredSearch{remote: p.machine.Offloaded(), start: stats.FirstOffset, scanned: &p.times.scanned}
	search.local = timeSearch{index.Spans(max(search.start, search.remote.End()), stats.NextOffset), read}
	var found ListedOffset
	if timestamp == NewestRecord {
		found, err = search.newest()
	} else {
		found, err = search.first(timestamp)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return noOffset(), wire.ErrTransientNotCommitted
	case errors.Is(err, wire.ErrInvalidOffset), p.machine.Generation() != stats.Generation, p.machine.TimeIndex() != index:
		return noOffset(), wire.ErrTransientNotAccepted // trimmed, purged or replaced during the search
	case level == ReadCommitted && found.Offset >= int64(p.endsOf(stats).Stable):
		return noOffset(), err
	}
	return found, err
}

// readTimestamps is a timeReader that also describes what it has read.
func (p *Partition) readTimestamps(
	ctx context.Context, t *metadata.Topic, from uint64, budget *Budget, visit func(ListedOffset),
) (timeindex.Span, error) {
	span := timeindex.Span{First: from, Newest: timeindex.None}
	if err := ctx.Err(); err != nil {
		return span, err
	}
	var fetched Fetched
	defer fetched.Release()
	if err := p.Fetch(ctx, t, from, timeReadBytes, ReadUncommitted, budget, &fetched); err != nil {
		return span, err
	}
	for _, data := range fetched.Batches {
		batch := recordbatch.Batch(data)
		if batch.Control() {
			span.End = uint64(batch.BaseOffset()) + 1
		} else if recordbatch.EachTimestamp(batch, func(offset, timestamp int64) {
			if span.End = uint64(offset) + 1; span.End > from {
				span.Newest = max(span.Newest, timestamp)
				visit(ListedOffset{offset, timestamp, batch.LeaderEpoch()})
			}
		}) != nil {
			return span, wire.ErrCannotReadMessage
		}
	}
	if span.End <= from {
		return span, wire.ErrTransientNotAccepted // the client's memory budget is used up
	}
	span.Bytes = int64(fetched.Size)
	return span, nil
}
