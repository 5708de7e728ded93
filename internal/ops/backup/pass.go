package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var errChanged = errors.New("partitions or consumed messages were deleted during the pass")

var errOpened = errors.New("restores, imports or recoveries of topics kept finishing during the backup; repeat it")

// copyCluster fills the manifest, and returns the catalog that it describes. A pass is repeated if partitions were deleted or purged
// meanwhile. Later passes record those as empty, so that short-lived topics cannot prevent the backup of all others. It is also repeated
// if consumed messages were deleted before they were copied, of which the last one warns, or if a pending topic was opened.
func (r *copying) copyCluster(ctx context.Context) (*metadata.Catalog, error) {
	for n := 1; ; n++ {
		cat, warnings, err := r.copyOnce(ctx, n)
		if errors.Is(err, errChanged) || errors.Is(err, errOpened) && n < passes {
			continue
		}
		if err != nil {
			return nil, err
		}
		if err = r.checkEnds(cat); err == nil || n == passes {
			for _, warning := range warnings {
				r.warn(warning)
			}
			return cat, err
		}
	}
}

// copyOnce reads all offsets first, then the catalog, then the messages. So the backup has whatever a consumer had read, or had written to
// any topic, when it committed. If it wrote in a transaction, that requires the wait for the stable offsets.
func (r *copying) copyOnce(ctx context.Context, pass int) (_ *metadata.Catalog, warnings []string, err error) {
	last := pass == passes
	stable, err := r.stableOffsets(ctx)
	if err != nil {
		return nil, nil, err
	}
	starts := r.starts
	before := r.latest
	offsets, err := r.allOffsets(ctx, before)
	if err != nil {
		return nil, nil, err
	}
	encoded, lost, err := r.refreshCatalog(ctx, last)
	if err != nil {
		return nil, nil, err
	}
	if opensTopic(before, r.latest) { // its offsets are stored last, so those that were read may be incomplete
		return nil, nil, errOpened
	}
	maps.DeleteFunc(offsets, func(g replica.GroupID, _ []wire.Lag) bool { return lost[g] })
	cat, m := r.latest, r.manifest
	if err = r.awaitStable(ctx, cat); err != nil {
		return nil, nil, err
	}
	m.Catalog, err = r.vault.put(ctx, path.Join(r.cluster, catalogs, m.ID)+"-", encoded)
	if err != nil {
		return nil, nil, err
	}
	if m.Partitions, err = r.partitions(ctx, cat, offsets); err != nil {
		return nil, nil, err
	}
	if _, lost, err = r.refreshCatalog(ctx, pass >= deletionPasses); err != nil {
		return nil, nil, err
	}
	if len(lost) > 0 && opensTopic(cat, r.latest) { // a recovery deletes a topic whose records live on
		return nil, nil, errOpened
	}
	for i, p := range m.Partitions {
		if lost[p.Group] { // its copy may mix messages from before and after
			m.Partitions[i] = Partition{Stream: p.Stream, Topic: p.Topic, ID: p.ID, Group: p.Group}
			delete(r.awaited, p.Group)
			warnings = append(warnings, fmt.Sprintf("%s was deleted or purged during the backup, and is restored empty", p.describe(cat)))
		}
	}
	deletedInput, err := r.findDeletedInput(ctx, cat, offsets, starts)
	if err != nil {
		return nil, nil, err
	}
	if len(deletedInput) > 0 && !last {
		return nil, nil, errChanged
	}
	m.ConcurrentTransactions = r.metTransactions(stable)
	return cat, append(warnings, deletedInput...), nil
}

// refreshCatalog exports the catalog again, and returns the partitions that were deleted or purged since the previous export. If there are
// any, it fails with errChanged, unless allowLost is set. It also fails if a partition that still exists was not found.
func (r *copying) refreshCatalog(ctx context.Context, allowLost bool) (encoded []byte, lost map[replica.GroupID]bool, err error) {
	was := r.latest
	if r.latest, encoded, err = exportAgain(ctx, r.client, was); err != nil {
		return nil, nil, err
	}
	defer clear(r.absent)
	if lost = r.forgetLost(was, r.latest); len(lost) > 0 && !allowLost {
		return nil, nil, errChanged
	}
	for group, err := range r.absent {
		if !lost[group] {
			return nil, nil, err
		}
	}
	return encoded, lost, nil
}

// opensTopic reports whether a restore, import or recovery has finished between two catalogs.
func opensTopic(was, now *metadata.Catalog) bool {
	for t := range was.Topics() {
		_, later := now.Topic(wire.ID(t.Stream), wire.ID(t.ID))
		if t.ImportPending() && later != nil && !later.ImportPending() {
			return true
		}
	}
	return false
}

// forgetLost returns the partitions that were deleted or purged between two catalogs, and discards what was copied of them.
func (r *copying) forgetLost(was, now *metadata.Catalog) map[replica.GroupID]bool {
	lost := map[replica.GroupID]bool{}
	for t, p := range was.Partitions() {
		if isLost(now, t, p) {
			lost[p.Group()] = true
			delete(r.stored, p.Group())
		}
	}
	return lost
}

// isLost reports whether a partition of an earlier catalog has been deleted or purged.
func isLost(now *metadata.Catalog, t *metadata.Topic, p metadata.Partition) bool {
	q, ok := now.Partition(t.Stream, t.ID, p.ID)
	return !ok || q.Group() != p.Group() || now.StreamByID(t.Stream).TopicByID(t.ID).Purged != t.Purged
}

// ignoreIfLost returns the error of a partition's copy, unless the partition has been deleted or purged. Its new batches need not continue
// the copied ones, and the next refreshCatalog discards the copy.
func (r *copying) ignoreIfLost(ctx context.Context, err error, t *metadata.Topic, p metadata.Partition) error {
	if err == nil {
		return nil
	}
	if now, _, failure := exportAgain(ctx, r.client, r.latest); failure == nil && isLost(now, t, p) {
		return nil
	}
	return err
}

// deferAbsence returns err, unless it says that the partitions do not exist. Then the next catalog has to confirm that.
func (r *copying) deferAbsence(err error, partitions ...metadata.Partition) error {
	if !gone(err) {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range partitions {
		r.absent[p.Group()] = err
	}
	return nil
}

// gone reports whether a request has not found its topic or partition.
func gone(err error) bool {
	return errors.Is(err, client.ErrNotFound) || errors.Is(err, wire.ErrPartitionNotFound) || errors.Is(err, wire.ErrResourceNotFound)
}

func (r *copying) warn(message string) {
	if r.Warn != nil {
		r.Warn(message)
	}
}
