package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// EndOfEpoch returns, on the primary, the offset of the first record of a later leader epoch, or the high watermark if there is none. A
// consumer that has read beyond it in that epoch has read records that the log no longer has (KIP-320). t is the partition's topic.
//
// With an error of tiered storage, the offset is an upper bound.
func (p *Partition) EndOfEpoch(ctx context.Context, t *metadata.Topic, epoch int32, budget *Budget) (uint64, error) {
	stats, err := p.primaryStats(ctx, t)
	if err != nil || epoch >= record.LeaderEpoch(p.Leadership().Term) {
		return stats.NextOffset, err
	}
	remote := p.machine.Offloaded()
	localStart := max(stats.FirstOffset, remote.End())
	end, err := searchEpochEnd(localStart, stats.NextOffset, epoch, func(offset uint64) (epochSpan, error) {
		return p.epochSpanAt(ctx, offset, budget)
	})
	if err == nil && end == localStart {
		end, err = searchEpochEnd(stats.FirstOffset, localStart, epoch, func(offset uint64) (epochSpan, error) {
			return remoteEpochSpan(remote, offset)
		})
	}
	if err == nil && p.machine.Generation() != stats.Generation {
		err = wire.ErrTransientNotAccepted // purged during the search
	}
	return end, err
}

// epochSpan is a stored batch with its leader epoch. next is 0 if there is no batch.
type epochSpan struct {
	first, next uint64
	epoch       int32
}

// searchEpochEnd returns the first offset from low to high from which no batch has the epoch or an earlier one. spanAt returns the first
// batch that ends after an offset. Epochs ascend with offsets, and the result is usually near the end, so the search begins there with
// growing steps, and then bisects. With an error it returns an upper bound.
func searchEpochEnd(low, high uint64, epoch int32, spanAt func(uint64) (epochSpan, error)) (uint64, error) {
	end := high
	for step := uint64(1); low < high; step = min(step*16, high-low) {
		probe := high - min(step, (high-low+1)/2)
		switch span, err := spanAt(probe); {
		case err != nil:
			return end, err
		case span.next == 0:
			high = probe
		case span.epoch > epoch:
			// Offsets that compaction has deleted count toward the earlier epoch: a consumer may have read them.
			high, end = min(probe, span.first), min(end, max(span.first, low))
		default:
			low = span.next
		}
	}
	return end, nil
}

func (p *Partition) epochSpanAt(ctx context.Context, offset uint64, budget *Budget) (epochSpan, error) {
	res, err := budget.Reserve(ctx, ShortPoll)
	if err != nil {
		return epochSpan{}, err
	}
	defer res.Cancel()
	var found partition.PollResult
	defer found.Release()
	if err := p.readStored(ctx, wire.FromOffset(offset), 1, ReadUncommitted, &res, &found); err != nil || found.Count == 0 {
		return epochSpan{}, err
	}
	return epochSpan{found.First, found.Last + 1, record.LeaderEpoch(found.Stored()[0].Term)}, nil
}

// remoteEpochSpan returns the batches of an object that have the epoch of an offset. It needs only the footer.
func remoteEpochSpan(remote tier.Log, offset uint64) (epochSpan, error) {
	footer, err := remote.Footer(remote.ObjectsFrom(offset)[0])
	if err != nil {
		return epochSpan{}, remoteError(err)
	}
	term := footer.TermAt(offset)
	return epochSpan{term.Base, term.Next, record.LeaderEpoch(term.Term)}, nil
}
