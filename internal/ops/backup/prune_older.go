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
// segment, and its name has no backup ID.

// ErrOlderBackup means that a prune could break a backup that an older release is creating.
var ErrOlderBackup = errors.New("a release before 0.6.0 may be creating a backup")

func isOlderCatalog(name string) bool { return !strings.Contains(path.Base(name), "-") }

func (p *Prune) checkOlderReleases(ctx context.Context) error {
	if err := p.checkBases(); err != nil {
		return err
	}
	for _, cluster := range p.clusterNames() {
		if err := p.checkUnnamedCatalogs(ctx, cluster); err != nil {
			return err
		}
	}
	return nil
}

// checkBases refuses to delete a backup whose objects an older release would reuse if it started now.
func (p *Prune) checkBases() error {
	type series struct {
		cluster   string
		encrypted bool
	}
	seen := map[series]bool{}
	for _, b := range p.listed {
		s := series{b.Cluster, b.Encrypted}
		if !seen[s] && slices.Contains(p.Backups, b.Manifest) && isOlderCatalog(b.Catalog.Name) && time.Since(b.Began) < staleAfter {
			return fmt.Errorf("%w: it has created backup %s, on which its next one builds", ErrOlderBackup, b.ID)
		}
		seen[s] = true
	}
	return nil
}

// checkUnnamedCatalogs refuses if an older release has recently written a catalog that no manifest names.
func (p *Prune) checkUnnamedCatalogs(ctx context.Context, cluster string) error {
	unnamed, err := p.vault.Store.List(ctx, path.Join(objects, cluster, catalogs))
	if err != nil {
		return err
	}
	for _, b := range p.kept {
		delete(unnamed, b.Catalog.Name)
	}
	for _, m := range p.Backups {
		delete(unnamed, m.Catalog.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(unnamed)) {
		if !isOlderCatalog(name) {
			continue
		}
		info, err := p.vault.Store.Stat(ctx, name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case info.Modified.IsZero(), time.Since(info.Modified) < staleAfter:
			return fmt.Errorf("%w: it has written %s, which belongs to no finished backup", ErrOlderBackup, name)
		}
	}
	return nil
}
