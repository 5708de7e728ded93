package backup

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// A backup and a prune need no lock to exclude each other, because each writes before it reads:
//
//   - A backup writes its manifest as pending. Then it checks that its objects exist and that no prune may delete them, and is listed.
//   - A prune writes a marker, and unlists backups. Then it reads all other manifests, pending ones included, and spares their objects.
//
// So either the prune sees the pending manifest, or the backup sees the marker or the deletion. The same content has the same name, so a
// prune might also delete what a backup has just written. Beside a prune, a backup therefore puts its ID into the names.

const (
	// commitAttempts limits how often a backup copies objects again that were pruned while it ran.
	commitAttempts = 3
	// commitTimeout bounds the time for which a backup relies on its pending manifest. It is far below staleAfter.
	commitTimeout = time.Hour
)

// copyAndCommit copies the cluster and lists the backup. It returns the catalog that the backup has.
func (r *copying) copyAndCommit(ctx context.Context) (*metadata.Catalog, error) {
	index, err := r.vault.index(ctx)
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		if attempt > 1 || index.pruneMayRun() {
			r.infix = r.manifest.ID + "-"
		}
		cat, err := r.copyCluster(ctx)
		if err != nil {
			return nil, err
		}
		if err := r.heartbeat.beat(ctx); err != nil {
			return nil, err
		}
		r.summarize()
		lost, err := r.vault.commitIfWhole(ctx, r.manifest, attempt)
		if err != nil || len(lost) == 0 {
			return cat, err
		}
		if attempt == commitAttempts {
			return nil, fmt.Errorf("%s acknowledged %s, but does not have it, or it is being pruned",
				r.vault.Store, slices.Min(slices.Collect(maps.Keys(lost))))
		}
		if err := r.abandon(ctx, lost, attempt); err != nil {
			return nil, err
		}
	}
}

// abandon forgets segments, so that they are copied again. It leaves a tombstone for them, because no other manifest may name them.
func (r *copying) abandon(ctx context.Context, names map[string]bool, attempt int) error {
	m := r.manifest
	var abandoned Partition
	for o := range m.objects() {
		if names[o.Name] && !m.owns(o) {
			abandoned.Segments = append(abandoned.Segments, Segment{Object: o})
		}
	}
	for group, p := range r.stored {
		p.Segments = slices.DeleteFunc(slices.Clone(p.Segments), func(s Segment) bool { return names[s.Name] })
		r.stored[group] = p
	}
	tombstone := &Manifest{
		Format: format, ID: attemptID(m.ID, attempt), Release: m.Release, Began: m.Began, Ended: m.Ended, Cluster: m.Cluster,
		Partitions: []Partition{abandoned},
	}
	return r.vault.putManifest(ctx, manifestName(tombstone.ID, prunedExtension), tombstone)
}

// attemptID names the manifests of one attempt to commit a backup. A locked bucket lets no attempt replace those of another.
func attemptID(id string, attempt int) string { return fmt.Sprintf("%s-attempt-%d", id, attempt) }

// owns reports whether an object has the backup's ID in its name. No other manifest may name it until the backup is listed.
func (m *Manifest) owns(o Object) bool { return strings.Contains(o.Name, m.ID) }

// withoutOwned removes the segments that the backup owns from partitions that it shares with other backups.
func (m *Manifest) withoutOwned(partitions []Partition) []Partition {
	for i, p := range partitions {
		partitions[i].Segments = slices.DeleteFunc(slices.Clone(p.Segments), func(s Segment) bool { return m.owns(s.Object) })
	}
	return partitions
}

// commitIfWhole lists a backup, unless it returns objects that are missing or may be deleted.
func (v *Vault) commitIfWhole(ctx context.Context, m *Manifest, attempt int) (lost map[string]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	pending := manifestName(attemptID(m.ID, attempt), pendingExtension)
	if err := v.putManifest(ctx, pending, m); err != nil {
		return nil, err
	}
	lost, err = v.endangered(ctx, m)
	if err != nil {
		return nil, err
	}
	sizes, err := v.Store.List(ctx, path.Join(objects, m.Cluster))
	if err != nil {
		return nil, err
	}
	for o := range m.objects() {
		if _, stored := sizes[o.Name]; !stored {
			lost[o.Name] = true
		}
	}
	if len(lost) > 0 {
		return lost, nil
	}
	if err := v.putManifest(ctx, manifestName(m.ID, extension), m); err != nil {
		return nil, err
	}
	_ = v.Store.Delete(ctx, []string{pending}) // a backup needs no permission to delete; a prune removes what remains
	return nil, nil
}

// endangered returns the objects of m that a running prune may delete: those that another backup may have named, but no listed one does.
func (v *Vault) endangered(ctx context.Context, m *Manifest) (map[string]bool, error) {
	endangered := map[string]bool{}
	index, err := v.index(ctx)
	if err != nil || !index.pruneMayRun() {
		return endangered, err
	}
	for o := range m.objects() {
		if !m.owns(o) {
			endangered[o.Name] = true
		}
	}
	for _, id := range slices.Backward(index.listed) {
		if len(endangered) == 0 {
			break
		}
		listed, err := v.manifest(ctx, manifestName(id, extension))
		if err != nil {
			continue // it is no evidence that an object stays
		}
		for o := range listed.objects() {
			delete(endangered, o.Name)
		}
	}
	return endangered, nil
}
