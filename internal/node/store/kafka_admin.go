package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// reclaimAtOnce is the size from which a log that was trimmed to its end does not wait for the periodic check to delete its last segment.
// Without a minimum, a client that trims after every record would create a file for each.
const reclaimAtOnce = 256 << 10

// DeleteRecords raises the log start to an offset, or to the end for [LatestOffset], on the primary. Consumers that have not read the
// records do not prevent it. It returns the new log start.
func (p *Partition) DeleteRecords(ctx context.Context, t *metadata.Topic, offset int64) (uint64, error) {
	stats, err := p.primaryStats(ctx, t)
	switch {
	case err != nil:
		return 0, err
	case offset == LatestOffset:
		offset = int64(stats.NextOffset)
	case offset < 0 || uint64(offset) > stats.NextOffset:
		return 0, wire.ErrInvalidOffset
	}
	if err := p.commitCut(ctx, &partition.Cut{Kind: partition.TrimBelow, Value: uint64(offset), Generation: stats.Generation}); err != nil {
		return 0, err
	}
	if stats.Bytes >= reclaimAtOnce {
		p.store.retention.schedule(p)
	}
	if t.Tiered() && uint64(offset) > stats.FirstOffset {
		signal(p.store.tierTrimmed)
	}
	return p.machine.Stats().FirstOffset, nil
}

// commitCut submits a cut and waits until it is applied. Its error is a status.
func (p *Partition) commitCut(ctx context.Context, cut *partition.Cut) error {
	done := make(chan error, 1)
	cut.Done = func(c *partition.Cut) { done <- c.Err }
	return p.submitAndWait(ctx, cut, Submit{}, done)
}

// LogSize returns the size of the local log in bytes; ok is false unless the replica is running.
func (p *Partition) LogSize() (size uint64, ok bool) {
	if !p.Running() {
		return 0, false
	}
	size = p.machine.Stats().Bytes
	return size - min(size, p.OffloadedBytes()), true
}
