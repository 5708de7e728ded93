package store

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// recordTimes is the time index of a partition.
type recordTimes struct {
	// searching guards the fields below. A search may wait for memory, so the next one must be able to give up, unlike on a mutex.
	searching atomic.Bool
	queued    memory.Waiters

	generation uint64
	index      timeIndex
	scanned    scannedRanges
}

// SearchRecordTime is [Partition.ListOffsets] by the timestamps that Kafka clients see in the records; [NewestRecord] finds the highest.
// The first search reads the log up to its result. If ctx ends before that, the error is [wire.ErrTransientNotCommitted], and the next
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
	if p.times.generation != stats.Generation {
		p.times.generation, p.times.index = stats.Generation, timeIndex{}
	}
	read := func(from uint64, visit func(ListedOffset)) (uint64, int, error) {
		return p.readTimestamps(ctx, t, from, budget, visit)
	}
	search := tieredSearch{remote: p.machine.Offloaded(), start: stats.FirstOffset, scanned: &p.times.scanned}
	search.local = p.times.index.search(max(search.start, search.remote.End()), stats.NextOffset, read)
	var found ListedOffset
	if timestamp == NewestRecord {
		found, err = search.newest()
	} else {
		found, err = search.first(timestamp)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return noOffset(), wire.ErrTransientNotCommitted
	case errors.Is(err, wire.ErrInvalidOffset), p.machine.Generation() != stats.Generation: // trimmed or purged during the search
		return noOffset(), wire.ErrTransientNotAccepted
	case level == ReadCommitted && found.Offset >= int64(p.endsOf(stats).Stable):
		return noOffset(), err
	}
	return found, err
}

// readTimestamps is a timeReader.
func (p *Partition) readTimestamps(
	ctx context.Context, t *metadata.Topic, from uint64, budget *Budget, visit func(ListedOffset),
) (next uint64, bytes int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, 0, err
	}
	var fetched Fetched
	defer fetched.Release()
	if err := p.Fetch(ctx, t, from, timeSpanBytes, ReadUncommitted, budget, &fetched); err != nil {
		return 0, 0, err
	}
	for _, data := range fetched.Batches {
		batch := recordbatch.Batch(data)
		if batch.Control() {
			next = uint64(batch.BaseOffset()) + 1
		} else if recordbatch.EachTimestamp(batch, func(offset, timestamp int64) {
			if next = uint64(offset) + 1; next > from {
				visit(ListedOffset{offset, timestamp, batch.LeaderEpoch()})
			}
		}) != nil {
			return 0, 0, wire.ErrCannotReadMessage
		}
	}
	if next <= from {
		return 0, 0, wire.ErrTransientNotAccepted // the client's memory budget is used up
	}
	return next, fetched.Size, nil
}
