package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// PruneOptions are the options of [PlanPrune].
type PruneOptions struct {
	Policy

	// Force skips the check for backups that releases before 0.6.0 may be creating.
	Force bool
	// Progress may be nil.
	Progress func(activity string, done, total int)

	batch int // tests have smaller batches
}

// Prune is a planned deletion of backups. Every backup that is still listed stays whole, wherever the deletion is interrupted.
type Prune struct {
	// Backups are to be deleted, oldest first. They include those whose prune is unfinished. Their manifests have no partitions.
	Backups []*Manifest
	// Kept is the number of other backups.
	Kept int
	// Bytes is the size of the objects that only Backups use. An interrupted prune may have deleted some.
	Bytes int64
	// Notes are for the operator.
	Notes []string

	options PruneOptions
	vault   *Vault
	listed  []candidate // newest first
	kept    []candidate
	// olderBases are the backups on which a release before 0.6.0 may be building. Run sets them.
	olderBases []*Manifest
}

// PlanPrune reads a store, and decides what to delete. It changes nothing.
func PlanPrune(ctx context.Context, v *Vault, o PruneOptions) (*Prune, error) {
	o.batch = cmp.Or(o.batch, batchObjects)
	p := &Prune{options: o, vault: v}
	index, err := v.index(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range o.IDs {
		if !index.isFinished(id) {
			return nil, fmt.Errorf("%s: %s: %w", v.Store, id, ErrNone)
		}
	}
	if err := p.readManifests(ctx, index); err != nil {
		return nil, err
	}
	if err := p.identifyClusters(ctx); err != nil {
		return nil, err
	}
	kept, pruned, notes := o.apply(p.listed, time.Now())
	p.kept = kept
	p.Kept = len(kept)
	p.Notes = append(p.Notes, notes...)
	for _, b := range pruned {
		p.Backups = append(p.Backups, b.Manifest)
	}
	slices.SortFunc(p.Backups, oldestFirst)
	if err := p.checkBucket(ctx, pruned); err != nil {
		return nil, err
	}
	return p, p.forEachBatch(ctx, "Planning", func(b *batch) error {
		p.Bytes += b.bytes()
		return nil
	})
}

func oldestFirst(a, b *Manifest) int {
	return cmp.Or(a.Began.Compare(b.Began), strings.Compare(a.ID, b.ID))
}

// readManifests fails unless it can read all of them: an unreadable one may need any object.
func (p *Prune) readManifests(ctx context.Context, index index) error {
	ids := slices.Concat(index.listed, index.pruned)
	for i, id := range ids {
		p.progress("Reading backups", i, len(ids))
		m, err := p.read(ctx, id)
		if err != nil {
			return err
		}
		if m == nil {
			continue
		}
		m.ID = id // the operator may have copied the file
		m.Partitions = nil
		if index.isPruned(id) {
			p.Backups = append(p.Backups, m)
		} else {
			p.listed = append(p.listed, candidate{Manifest: m})
		}
	}
	slices.SortFunc(p.listed, func(a, b candidate) int { return oldestFirst(b.Manifest, a.Manifest) })
	return nil
}

// read returns the manifest of a listed or pruned backup, or nil if another prune has removed it.
func (p *Prune) read(ctx context.Context, id string) (*Manifest, error) {
	m, err := p.readObject(ctx, manifestName(id, extension))
	if m != nil || err != nil {
		return m, err
	}
	return p.readObject(ctx, manifestName(id, prunedExtension))
}

// readObject returns the manifest with a name, or nil if there is none.
func (p *Prune) readObject(ctx context.Context, name string) (*Manifest, error) {
	m, err := p.vault.manifest(ctx, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.As(err, new(*CorruptError)):
		return nil, fmt.Errorf("%w, so the files that it needs are unknown: replace it with an intact copy, or delete it", err)
	case err != nil:
		return nil, err
	}
	for o := range m.objects() {
		if !fs.ValidPath(o.Name) || !strings.HasPrefix(o.Name, objects+"/") || strings.Contains(o.Name, `\`) {
			return nil, fmt.Errorf("%s names the file %q, which is not in %s/", name, o.Name, objects)
		}
	}
	return m, nil
}

// identifyClusters sets the cluster of each listed backup. A cluster that replaces a lost one has its name, so only the catalogs tell.
func (p *Prune) identifyClusters(ctx context.Context) error {
	if !p.options.selects() {
		return nil
	}
	var clusters []*metadata.Catalog // the oldest one so far of each: older releases are recognized by what two catalogs share
	var wrongKey error
	for i := range p.listed {
		p.progress("Reading catalogs", i, len(p.listed))
		b := &p.listed[i]
		cat, err := p.vault.catalog(ctx, b.Manifest)
		if errors.Is(err, errKey) || errors.As(err, new(*CorruptError)) {
			b.cluster = unknownCluster
			if errors.Is(err, errKey) {
				wrongKey = err
			}
			if !slices.Contains(p.options.IDs, b.ID) {
				p.Notes = append(p.Notes, fmt.Sprintf("backup %s is kept until you name its ID, because its cluster is unknown: %v", b.ID, err))
			}
			continue
		}
		if err != nil {
			return err
		}
		b.cluster = slices.IndexFunc(clusters, func(later *metadata.Catalog) bool { return later.SameCluster(cat) })
		if b.cluster < 0 {
			b.cluster = len(clusters)
			clusters = append(clusters, nil)
		}
		clusters[b.cluster] = cat
	}
	if len(clusters) == 0 {
		return wrongKey
	}
	if len(clusters) > 1 {
		p.Notes = append(p.Notes, fmt.Sprintf("the backups are from %d clusters, and are counted for each separately", len(clusters)))
	}
	return nil
}

// checkBucket asks about the newest backup to delete, whose lock ends last. A bucket accepts the deletion of a locked object, and only
// hides it.
func (p *Prune) checkBucket(ctx context.Context, pruned []candidate) error {
	if len(pruned) == 0 {
		return nil
	}
	info, err := p.vault.Store.Stat(ctx, manifestName(pruned[0].ID, extension))
	switch {
	case err != nil:
		return ignoreMissing(err) // another prune has taken it
	case info.Locked:
		return fmt.Errorf("the bucket's object lock protects backup %s: keep backups for at least its retention period", pruned[0].ID)
	case info.Versioned:
		p.Notes = append(p.Notes, "the bucket keeps versions, so space is reclaimed only by a lifecycle rule that expires noncurrent versions")
	}
	return nil
}

func (p *Prune) progress(activity string, done, total int) {
	if p.options.Progress != nil {
		p.options.Progress(activity, done, total)
	}
}
