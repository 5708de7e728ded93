package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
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
	// Orphans is the number of deleted objects that no manifest named.
	Orphans int
	// Held is the number of objects that stay until a later prune, because an unfinished backup may use them.
	Held int
	// LockedBackups stay listed, and LockedObjects stay until a later prune, because the bucket has refused to delete them.
	LockedBackups []string
	LockedObjects int
}

// Run unlists the backups, and then deletes their objects and the orphans. A tombstone remains for each backup until that is done.
func (p *Prune) Run(ctx context.Context) (result PruneResult, err error) {
	if !p.Deletes() && len(p.spent) == 0 {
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
	marker := manifestName(newID(time.Now()), markerExtension)
	// This checks the permission. Otherwise each refused prune would leave a marker.
	if err := p.deleteUnlocked(ctx, []string{marker}); err != nil {
		return result, err
	}
	err = putOnce(ctx, store, marker, nil)
	if err != nil && (lock == noLock || !vfs.IsDiskFull(err)) { // only a prune can free a full disk, so its lock must suffice
		return result, err
	}
	result, err = p.delete(ctx)
	if err != nil {
		return result, err // the marker stays, since a deletion that has failed may still take effect
	}
	return result, p.deleteUnlocked(ctx, []string{marker})
}

func (p *Prune) delete(ctx context.Context) (result PruneResult, err error) {
	ids := slices.Concat(idsOf(p.Backups), p.spent)
	result.LockedBackups, err = p.unlist(ctx, ids)
	if err != nil {
		return result, err
	}
	if err := p.deleteLeftovers(ctx); err != nil {
		return result, err
	}
	tombstones := slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(result.LockedBackups, id) })
	u, err := p.readUsage(ctx, "Pruning", tombstones)
	if err != nil {
		return result, err
	}
	if err := p.deletePruned(ctx, u, &result); err != nil {
		return result, fmt.Errorf("the backups are unlisted, and the next prune deletes their files: %w", err)
	}
	if err := p.deleteTombstones(ctx, u, tombstones, result); err != nil {
		return result, err
	}
	err = p.deleteOrphans(ctx, u, &result)
	return result, err
}

// unlist turns the manifests into tombstones, if the backups that the plan keeps still exist. It returns the IDs of the locked ones.
func (p *Prune) unlist(ctx context.Context, ids []string) (locked []string, err error) {
	index, err := p.vault.index(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(p.kept, func(b candidate) bool { return !index.isListed(b.ID) }) {
		return nil, errOtherPrune
	}
	for _, id := range p.Unreadable {
		// A lock is an error here, because the objects that the backup needs are unknown.
		if err := p.vault.Store.Delete(ctx, []string{manifestName(id, extension), manifestName(id, prunedExtension)}); err != nil {
			return nil, err
		}
	}
	for _, id := range ids { // an interrupted prune of 0.6.0 may have left a manifest beside its tombstone
		err := p.vault.Store.Rename(ctx, manifestName(id, extension), manifestName(id, prunedExtension))
		if isLocked(err) {
			locked = append(locked, id)
		} else if ignoreMissing(err) != nil {
			return nil, err
		}
	}
	return locked, nil
}

// deleteLeftovers deletes obsolete drafts, and stale markers and heartbeats. It needs the tombstones, which tell that a draft's backup
// has finished.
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
	for _, id := range index.heartbeats {
		_, fresh := parseHeartbeat(id)
		if !fresh {
			names = append(names, manifestName(id, heartbeatExtension))
		}
	}
	for _, name := range p.drafts(index) {
		_, obsolete, err := p.readDraft(ctx, name, index)
		if err != nil {
			return err
		}
		if obsolete {
			names = append(names, name)
		}
	}
	return p.deleteUnlocked(ctx, names)
}

// deletePruned deletes the objects that only pruned backups name.
func (p *Prune) deletePruned(ctx context.Context, u *usage, result *PruneResult) error {
	var batch []objstore.Object
	done := 0
	flush := func() error {
		p.progress("Deleting files", done, max(done, p.prunedObjects))
		_, err := p.deleteObjects(ctx, u, batch, result)
		done += len(batch)
		batch = batch[:0]
		return err
	}
	err := p.vault.Store.Walk(ctx, objects, func(o objstore.Object) error {
		switch u.of(o.Name) {
		case inPruned:
			batch = append(batch, o)
		case inPruned | inDraft:
			u.set(o.Name, remains)
			result.Held++
		}
		if len(batch) < deletesAtOnce {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func (p *Prune) deleteTombstones(ctx context.Context, u *usage, ids []string, result PruneResult) error {
	var names []string
	for _, id := range ids {
		if result.Held+result.LockedObjects > 0 {
			needed, err := p.needsTombstone(ctx, u, id)
			if err != nil {
				return err
			}
			if needed {
				continue
			}
		}
		names = append(names, manifestName(id, prunedExtension))
	}
	return p.deleteUnlocked(ctx, names)
}

// deleteOrphans checks the planned orphans again, since a backup may have run in between.
func (p *Prune) deleteOrphans(ctx context.Context, u *usage, result *PruneResult) error {
	names, err := p.abandoned(ctx, u, p.orphans)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(names, deletesAtOnce) {
		p.progress("Deleting unused files", result.Orphans, len(names))
		var batch []objstore.Object
		for _, name := range some {
			batch = append(batch, objstore.Object{Name: name, Size: p.orphans[name]})
		}
		deleted, err := p.deleteObjects(ctx, u, batch, result)
		if err != nil {
			return err
		}
		result.Orphans += deleted
	}
	return nil
}

// deleteObjects deletes those objects of a batch that are not locked, and counts them.
func (p *Prune) deleteObjects(ctx context.Context, u *usage, batch []objstore.Object, result *PruneResult) (deleted int, err error) {
	var names []string
	for _, o := range batch {
		names = append(names, o.Name)
	}
	err = p.vault.Store.Delete(ctx, names)
	locked, ok := errors.AsType[*s3.LockedError](err)
	if ok {
		for _, name := range locked.Names {
			u.set(name, remains)
		}
		result.LockedObjects += len(locked.Names)
	} else if err != nil {
		return 0, err
	}
	for _, o := range batch {
		if u.of(o.Name)&remains == 0 {
			result.Bytes += o.Size
			deleted++
		}
	}
	return deleted, nil
}

// deleteUnlocked leaves locked objects to a later prune.
func (p *Prune) deleteUnlocked(ctx context.Context, names []string) error {
	err := p.vault.Store.Delete(ctx, names)
	if isLocked(err) {
		return nil
	}
	return err
}

func idsOf(backups []*Manifest) (ids []string) {
	for _, m := range backups {
		ids = append(ids, m.ID)
	}
	return ids
}
