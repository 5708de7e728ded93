package backup

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/objstore/s3"
)

// An orphan is an object that no manifest names: a killed backup has left it, or a running one has just written it. To be deleted, it
// must be staleAfter older than the start of every backup that may be running. Those are the backups that began recently, or have a draft
// or a recent heartbeat.

// backupObject matches the names of catalogs and segments, and of a directory's temporary files for them. Other files are never orphans.
var backupObject = regexp.MustCompile(`^data/[0-9a-f]{32}/(catalog/|\d+/\d{20}-)(\d{8}-\d{9}-[0-9a-f]{4}-)?[0-9a-f]{16}(\.tmp)?$`)

// planOrphans sets p.orphans to those of the unnamed objects that can be deleted.
func (p *Prune) planOrphans(ctx context.Context, u *usage, index index, unnamed map[string]int64) error {
	if len(index.listed)+len(index.pruned) == 0 {
		return nil // the manifests may have been moved away
	}
	for name := range unnamed {
		p.addCluster(strings.Split(name, "/")[1])
	}
	// A cluster without a finished backup is known only now, and so is its draft.
	if err := p.addUnfinished(ctx, u, index); err != nil {
		return err
	}
	names, err := p.abandoned(ctx, u, unnamed)
	if err != nil {
		return err
	}
	p.orphans = map[string]int64{}
	for _, name := range names {
		p.orphans[name] = unnamed[name]
		p.Bytes += unnamed[name]
	}
	p.Orphans = len(names)
	return nil
}

// abandoned returns the candidates that no backup names, and no running one can have written.
func (p *Prune) abandoned(ctx context.Context, u *usage, candidates map[string]int64) ([]string, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(candidates)), func(name string) bool { return u.of(name) != 0 })
	var old []string
	err := p.vault.statEach(ctx, names, func(name string, info s3.ObjectInfo, err error) error {
		if err == nil && !info.Locked && info.Age-staleAfter > time.Since(u.runningSince) {
			old = append(old, name)
		}
		return ignoreMissing(err)
	})
	return old, err
}
