package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// Releases before 0.6.0 write no pending manifest, so without a lock a prune must not run beside them. They write a catalog before any
// segment. Its name has no backup ID, so they overwrite that of an earlier backup if the cluster's catalog has not changed.
//
// That misses a backup which starts during the prune, or in the second in which the previous one has ended. Such a backup builds on
// their newest one, whose objects are therefore held for a while.

// ErrOlderBackup means that a prune could break a backup that an older release is creating.
var ErrOlderBackup = errors.New("a release before 0.6.0 may be creating a backup")

func isOlderCatalog(name string) bool { return name != "" && !strings.Contains(path.Base(name), "-") }

// respectOlderReleases refuses if one of their backups is running, and sets p.olderBases.
func (p *Prune) respectOlderReleases(ctx context.Context) error {
	for _, cluster := range p.clusters {
		if err := p.checkOlderCatalogs(ctx, cluster); err != nil {
			return err
		}
	}
	type series struct {
		cluster   string
		encrypted bool
	}
	newest := map[series]*Manifest{}
	for _, m := range p.all() {
		if isOlderCatalog(m.Catalog.Name) && time.Since(m.Ended) < staleAfter {
			newest[series{m.Cluster, m.Encrypted}] = m
		}
	}
	p.olderBases = slices.Collect(maps.Values(newest))
	return nil
}

// all returns the backups to keep and to delete, oldest first.
func (p *Prune) all() []*Manifest {
	all := slices.Clone(p.Backups)
	for _, b := range p.kept {
		all = append(all, b.Manifest)
	}
	slices.SortFunc(all, oldestFirst)
	return all
}

// checkOlderCatalogs refuses if an older release has recently written a catalog, and has not finished a backup with it since.
func (p *Prune) checkOlderCatalogs(ctx context.Context, cluster string) error {
	sizes, err := p.vault.Store.List(ctx, path.Join(objects, cluster, catalogs))
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if !isOlderCatalog(name) {
			continue
		}
		info, err := p.vault.Store.Stat(ctx, name)
		if err != nil {
			return err
		}
		if time.Since(info.Modified) > staleAfter {
			continue
		}
		finished, err := p.lastFinishedWith(ctx, name)
		if err != nil {
			return err
		}
		if info.Modified.After(finished) {
			return fmt.Errorf("%w: it has written %s, and has not finished", ErrOlderBackup, name)
		}
	}
	return nil
}

// lastFinishedWith returns when the last backup with a catalog was listed, if possible by the store's clock. It is zero if there is none.
func (p *Prune) lastFinishedWith(ctx context.Context, catalog string) (last time.Time, err error) {
	for _, m := range p.all() {
		if m.Catalog.Name != catalog {
			continue
		}
		info, err := p.vault.Store.Stat(ctx, manifestName(m.ID, extension))
		if errors.Is(err, fs.ErrNotExist) {
			info.Modified = m.Ended
		} else if err != nil {
			return last, err
		}
		if info.Modified.After(last) {
			last = info.Modified
		}
	}
	return last, nil
}
