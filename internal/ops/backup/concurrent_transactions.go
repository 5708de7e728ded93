package backup

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/replica"
)

// Consumer offsets and partitions are read at different times, so a transaction that commits during a pass may be copied in part. A
// partition in which it wrote then had an open transaction when its bounds were read, or has a marker above its stable offset from before
// the pass.

// stableOffsets begins the detection for a pass. It omits partitions that have no messages.
func (r *copying) stableOffsets(ctx context.Context) (map[replica.GroupID]uint64, error) {
	r.sawOpen.Store(false)
	_, err := r.findUnstable(ctx, r.latest)
	return r.awaited, err
}

// metTransactions reports whether transactional producers have written since stableOffsets returned before. Markers are counted by
// segment, so plain messages that follow an earlier transaction closely count too.
func (r *copying) metTransactions(before map[replica.GroupID]uint64) bool {
	return r.sawOpen.Load() || slices.ContainsFunc(r.manifest.Partitions, func(p Partition) bool {
		return slices.ContainsFunc(p.Segments, func(s Segment) bool { return s.Hidden > 0 && s.Next > before[p.Group] })
	})
}
