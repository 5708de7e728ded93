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
		p.Recheck()
	}
	if t.Tiered() && uint64(offset) > stats.FirstOffset {
		p.ReportTierTrim()
	}
	return p.machine.Stats().FirstOffset, nil
}

// commitCut submits a cut and waits until it is applied. Its error is a status.
func (p *Partition) commitCut(ctx context.Context, cut *partition.Cut) error {
	done := make(chan error, 1)
	cut.Done = func(c *partition.Cut) { done <- c.Err }
	return p.SubmitAndWait(ctx, cut, Submit{}, done)
}

// FileBytes returns the size of a running replica's segment files, with acknowledgements, offsets and all other control records.
func (p *Partition) FileBytes() (size uint64) {
	for _, s := range p.raft.Log().Segments() {
		size += uint64(s.FileBytes)
	}
	return size
}

// emptyLogBytes covers the segment header and the entries of elections, which a log has even without records.
const emptyLogBytes = 16 << 10

// LogSize is FileBytes, but 0 for an empty log, by which Kafka's tools find unused topics. ok is false unless the replica is running.
func (p *Partition) LogSize() (size uint64, ok bool) {
	if !p.Running() {
		return 0, false
	}
	if size = p.FileBytes(); size <= emptyLogBytes && p.LocalRecordBytes() == 0 {
		return 0, true
	}
	return size, true
}

// LocalRecordBytes returns the size of the retained records that have not been offloaded.
func (p *Partition) LocalRecordBytes() uint64 {
	size := p.machine.Stats().Bytes
	return size - min(size, p.OffloadedBytes())
}
