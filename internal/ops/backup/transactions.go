package backup

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

const (
	// stableWait is how long a backup waits for open transactions. It is the default transaction timeout of Kafka's producers.
	stableWait = time.Minute
	// recheckInterval is the pause between two queries while a backup waits for the cluster.
	recheckInterval = 100 * time.Millisecond
)

// partitionBounds also notes an open transaction in r.sawOpen.
func (r *copying) partitionBounds(ctx context.Context, p *Partition) (b wire.PartitionBounds, err error) {
	got, err := r.client.ExportMessages(ctx, wire.ExportMessages{
		StreamID: p.Stream, TopicID: p.Topic, PartitionID: p.ID, MaxBytes: 1, Packed: true, Bounds: true,
	})
	if err != nil {
		return b, err
	}
	defer got.Release()
	if err = b.Decode(got.Records); b.Stable < b.Next {
		r.sawOpen.Store(true)
	}
	return b, err
}

// unstable is a partition whose stable offset has not yet reached the end that it had when the wait began.
type unstable struct {
	Partition

	start, stable, end uint64
}

// awaitStable waits until the transactions that are open now have ended, and warns about those that have not after stableWait.
//
// An export ends at the stable offset. The consumer offsets that were read before may have been committed with messages above it: their
// marker is still on its way, or an older transaction is open. A restored pipeline would skip the input of those messages.
func (r *copying) awaitStable(ctx context.Context, cat *metadata.Catalog) error {
	waiting, err := r.findUnstable(ctx, cat)
	for deadline := time.Now().Add(stableWait); err == nil && len(waiting) > 0 && time.Now().Before(deadline); {
		if !clock.Sleep(ctx, recheckInterval) {
			return context.Cause(ctx)
		}
		waiting, err = r.stillUnstable(ctx, cat, waiting)
	}
	if err != nil {
		return err
	}
	for _, u := range waiting {
		r.warn(fmt.Sprintf("%s has a transaction that is still open after %v: the backup may omit offsets %d to %d, "+
			"but include consumer offsets that were committed with them", u.describe(cat), stableWait, u.stable, u.end-1))
	}
	return nil
}

// findUnstable queries all partitions, and returns those with an open transaction.
func (r *copying) findUnstable(ctx context.Context, cat *metadata.Catalog) ([]unstable, error) {
	r.awaited, r.starts = map[replica.GroupID]uint64{}, map[replica.GroupID]uint64{}
	var waiting []unstable
	for t, p := range cat.Partitions() {
		waiting = append(waiting, unstable{Partition: Partition{Stream: t.Stream, Topic: t.ID, ID: p.ID, Group: p.Group()}, end: math.MaxUint64})
	}
	return r.stillUnstable(ctx, cat, waiting)
}

// stillUnstable queries partitions, and drops those that have become stable or were deleted.
func (r *copying) stillUnstable(ctx context.Context, cat *metadata.Catalog, waiting []unstable) ([]unstable, error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for i := range waiting {
		g.Go(func() error {
			u := &waiting[i]
			b, err := r.partitionBounds(ctx, &u.Partition)
			if err != nil && !gone(err) {
				return fmt.Errorf("%s: %w", u.describe(cat), err)
			}
			u.start, u.stable, u.end = b.Start, b.Stable, min(u.end, b.Next) // a purge lowers the end
			return nil
		})
	}
	err := g.Wait()
	for _, u := range waiting {
		r.starts[u.Group] = u.start
		delete(r.awaited, u.Group)
		if u.stable > max(u.start, 1) { // it has messages, and a read can tell its end from 0
			r.awaited[u.Group] = u.stable
		}
	}
	return slices.DeleteFunc(waiting, func(u unstable) bool { return u.stable >= u.end }), err
}

// checkEnds returns an error if the copy of a partition ends before the stable offset that was awaited. A partition that loses a marker,
// for example to a power failure or an old volume, has that transaction open again. It hides the later messages until the next wait.
func (r *copying) checkEnds(cat *metadata.Catalog) error {
	for _, p := range r.manifest.Partitions {
		if awaited := r.awaited[p.Group]; p.Next < awaited {
			return fmt.Errorf("%s ended at offset %d before it was copied, but its copy ends at %d: it lost messages during the backup",
				p.describe(cat), awaited, p.Next)
		}
	}
	return nil
}

// hiddenIn returns how many offsets of some records stand for transaction markers and aborted messages.
func hiddenIn(records []byte) (n uint64) {
	for rec, rest, err := partition.ParseExported(records); err == nil; rec, rest, err = partition.ParseExported(rest) {
		n += uint64(rec.Hidden())
	}
	return n
}

// hasSparse reports whether any of some records is sparse. Older releases cannot read one, even if it has no holes.
func hasSparse(records []byte) (found bool) {
	for rec, rest, err := partition.ParseExported(records); err == nil && !found; rec, rest, err = partition.ParseExported(rest) {
		found = rec.Sparse()
	}
	return found
}

// formatOf returns the format of a manifest with these partitions.
func formatOf(partitions []Partition) int {
	for _, p := range partitions {
		if slices.ContainsFunc(p.Segments, func(s Segment) bool { return s.Hidden > 0 || s.Sparse }) {
			return formatHidden
		}
	}
	return format
}
