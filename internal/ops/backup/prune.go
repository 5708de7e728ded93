package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// deletesAtOnce is how many objects are deleted between two reports of progress.
	deletesAtOnce = 1000
	// pruneTimeout ends a prune long before its marker is stale.
	pruneTimeout = staleAfter / 2
)

var errOtherPrune = errors.New("another prune has deleted backups meanwhile: repeat the command")

// PruneResult is what [Prune.Run] has done.
type PruneResult struct {
	Bytes int64
	// Held is the number of objects that stay until a later prune, because an unfinished backup may use them.
	Held int
}

// Run unlists the backups, and then deletes their objects. A tombstone remains for each until that is done.
func (p *Prune) Run(ctx context.Context) (result PruneResult, err error) {
	if len(p.Backups) == 0 {
		return result, nil
	}
	store := p.vault.Store
	lock, err := store.Lock()
	if err != nil {
		return result, err
	}
	defer lock.Close()
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	if lock != noLock {
		return p.delete(ctx)
	}
	if !p.options.Force {
		if err := p.respectOlderReleases(ctx); err != nil {
			return result, err
		}
	}
	marker := manifestName(newID(time.Now()), markerExtension)
	// This checks the permission. Otherwise a refused deletion would leave a tombstone, which unlists its backup.
	if err := store.Delete(ctx, []string{marker}); err != nil {
		return result, err
	}
	if err := store.Put(ctx, marker, nil); err != nil {
		return result, err
	}
	result, err = p.delete(ctx)
	if err != nil {
		return result, err // the marker stays, since a deletion that has failed may still take effect
	}
	return result, store.Delete(ctx, []string{marker})
}

func (p *Prune) delete(ctx context.Context) (result PruneResult, err error) {
	if err := p.unlist(ctx); err != nil {
		return result, err
	}
	if err := p.deleteLeftovers(ctx); err != nil {
		return result, err
	}
	err = p.forEachBatch(ctx, "Pruning", func(b *batch) error { return p.deleteBatch(ctx, b, &result) })
	return result, err
}

// unlist turns the manifests into tombstones, if the backups that the plan keeps still exist.
func (p *Prune) unlist(ctx context.Context) error {
	index, err := p.vault.index(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(p.kept, func(b candidate) bool { return !index.isListed(b.ID) }) {
		return errOtherPrune
	}
	for _, m := range p.Backups {
		err := p.vault.Store.Rename(ctx, manifestName(m.ID, extension), manifestName(m.ID, prunedExtension))
		if ignoreMissing(err) != nil {
			return err
		}
	}
	return nil
}

// deleteLeftovers deletes obsolete drafts and stale markers. It needs the tombstones, which tell that a draft's backup has finished.
func (p *Prune) deleteLeftovers(ctx context.Context) error {
	index, err := p.vault.index(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, id := range index.markers {
		if isStale(id) {
			names = append(names, manifestName(id, markerExtension))
		}
	}
	for _, name := range p.drafts(index) {
		m, err := p.readObject(ctx, name)
		if err != nil {
			return err
		}
		if m != nil && isObsolete(name, m, index) {
			names = append(names, name)
		}
	}
	return p.vault.Store.Delete(ctx, names)
}

func (p *Prune) deleteBatch(ctx context.Context, b *batch, result *PruneResult) error {
	var names []string
	for name, o := range b.objects {
		if o.held {
			result.Held++
		} else {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	done := 0
	for some := range slices.Chunk(names, deletesAtOnce) {
		p.progress("Deleting files", done, len(names))
		if err := p.vault.Store.Delete(ctx, some); err != nil {
			return fmt.Errorf("the backups are unlisted, and the next prune deletes their files: %w", err)
		}
		done += len(some)
	}
	result.Bytes += b.bytes()
	var tombstones []string
	for _, id := range b.ids {
		if len(names) < len(b.objects) {
			held, err := p.hasHeldObjects(ctx, b, id)
			if err != nil {
				return err
			}
			if held {
				continue
			}
		}
		tombstones = append(tombstones, manifestName(id, prunedExtension))
	}
	return p.vault.Store.Delete(ctx, tombstones)
}

// hasHeldObjects reports whether a backup of a batch needs its tombstone. Each that names a held object does: another prune may remove
// one of them.
func (p *Prune) hasHeldObjects(ctx context.Context, b *batch, id string) (bool, error) {
	m, err := p.read(ctx, id)
	if err != nil {
		return false, err
	}
	for o := range m.objects() {
		if b.objects[o.Name].held {
			return true, nil
		}
	}
	return false, nil
}
