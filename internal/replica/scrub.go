package replica

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// A scrub reads a group's files without its shard, so a sleeping group sleeps on. Package scrub schedules it.

// GroupIDs lists the groups that are running or starting, in order.
func (h *Host) GroupIDs() []GroupID {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.Sorted(maps.Keys(h.groups))
}

// Segments lists the segments of a group, or none if it is not running. A fenced group's files must stay unchanged, so it has none.
func (h *Host) Segments(id GroupID) []segment.Info {
	if log, _ := h.servedLog(id); log != nil {
		return log.Segments()
	}
	return nil
}

// Scrub verifies a segment on the device, and repairs it. What remains corrupt is listed by Damage. pace is called after each read, and
// may fail only once ctx has ended. The result is false if the work was interrupted, as by a truncation of the log. Any goroutine.
func (h *Host) Scrub(ctx context.Context, id GroupID, file string, pace func(bytes int) error) (finished bool) {
	g := h.Group(id)
	if g == nil || g.Err() != nil {
		return true
	}
	_, err := g.repairer.scrub(ctx, g.Log(), file, pace)
	return !interrupted(ctx, err)
}

// interrupted reports whether the outcome of an inspection or a repair says nothing about the segment.
func interrupted(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, segment.ErrChanged)
}

// scrub verifies and repairs a segment, and returns the ranges that remain corrupt. Readers' repairs do not wait for its paced reads.
func (r *repairer) scrub(ctx context.Context, log *segment.Log, file string, pace func(bytes int) error) ([]segment.CorruptRange, error) {
	h := r.files.host
	found, err := log.Scrub(file, pace)
	if interrupted(ctx, err) {
		return nil, errors.Join(ctx.Err(), err)
	}
	if err != nil {
		r.files.logger().Error("failed to scrub a segment", "file", file, "error", err)
	} else if found.IndexRebuilt {
		h.damage.repaired.Add(1)
		r.files.logger().Warn("rebuilt the corrupt index of a segment", "file", file)
	}
	if len(found.Corrupt) == 0 {
		h.damage.record(r.files.cfg.ID, file, nil, err)
		return nil, err
	}
	select {
	case r.running <- struct{}{}:
		defer func() { <-r.running }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	left, err := r.repairRanges(ctx, log, found.Corrupt, func(ctx context.Context, d *segment.CorruptRange) (string, error) {
		if d.Repair(h.cfg.FS, d.File) == nil {
			return "the page cache", nil
		}
		return r.repairRange(ctx, d)
	})
	if snapshot.IsLocal(err) && !interrupted(ctx, err) {
		r.onDiskError(file)
	}
	return left, err
}
