package backup

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"time"
)

const (
	// batchObjects is the number of objects after which a batch takes no further backup. It bounds the memory of a prune.
	batchObjects = 50_000
	// maxListings limits how often a prune lists the manifests again because new ones have appeared.
	maxListings = 10
)

// batch has the objects of some pruned backups that no listed backup needs.
type batch struct {
	ids     []string
	objects map[string]prunedObject
}

type prunedObject struct {
	size int64 // 0 if a later batch counts it
	held bool  // an unfinished backup may use it
}

// forEachBatch divides the backups to delete, and visits each batch.
func (p *Prune) forEachBatch(ctx context.Context, activity string, visit func(*batch) error) error {
	for rest := p.Backups; len(rest) > 0; {
		b := &batch{objects: map[string]prunedObject{}}
		for len(rest) > 0 && len(b.objects) < p.options.batch {
			p.progress(activity, len(p.Backups)-len(rest), len(p.Backups))
			m, err := p.read(ctx, rest[0].ID)
			if err != nil {
				return err
			}
			b.add(rest[0].ID, m)
			rest = rest[1:]
		}
		for _, later := range rest {
			m, err := p.read(ctx, later.ID)
			if err != nil {
				return err
			}
			b.discount(m)
		}
		for _, base := range p.olderBases {
			m, err := p.read(ctx, base.ID)
			if err != nil {
				return err
			}
			b.hold(m)
		}
		if err := p.spareUsed(ctx, b); err != nil {
			return err
		}
		if err := visit(b); err != nil {
			return err
		}
	}
	return nil
}

// spareUsed protects the objects of all other backups. A listing is not atomic, and may miss a manifest that changes its state, so it
// continues until two listings in a row show nothing new.
func (p *Prune) spareUsed(ctx context.Context, b *batch) error {
	read := map[string]bool{}
	for _, m := range p.Backups {
		read[m.ID] = true
	}
	unchanged := 0
	for range maxListings {
		index, err := p.vault.index(ctx)
		if err != nil {
			return err
		}
		if err := p.holdUnfinished(ctx, b, index); err != nil {
			return err
		}
		unchanged++
		for _, id := range index.listed {
			if read[id] {
				continue
			}
			m, err := p.readObject(ctx, manifestName(id, extension))
			if err != nil {
				return err
			}
			b.spare(m)
			read[id] = true
			unchanged = 0
		}
		if unchanged == 2 {
			return nil
		}
	}
	return errors.New("new backups keep appearing: repeat the command when fewer are running")
}

// holdUnfinished marks the objects of backups that are running or were interrupted.
func (p *Prune) holdUnfinished(ctx context.Context, b *batch, index index) error {
	unlisted := index
	unlisted.pending = slices.DeleteFunc(slices.Clone(index.pending), index.isFinished)
	for _, name := range p.drafts(unlisted) {
		m, err := p.readObject(ctx, name)
		if err != nil {
			return err
		}
		if m != nil && !isObsolete(name, m, index) {
			b.hold(m)
		}
	}
	return nil
}

// drafts returns the names under which backups write their manifests before they are listed.
func (p *Prune) drafts(index index) (names []string) {
	for _, id := range index.pending {
		names = append(names, manifestName(id, pendingExtension))
	}
	for _, cluster := range p.clusterNames() {
		names = append(names, path.Join(objects, cluster, unfinished))
	}
	return names
}

// clusterNames returns the distinct [Manifest.Cluster] of the backups to delete.
func (p *Prune) clusterNames() []string {
	names := map[string]bool{}
	for _, m := range p.Backups {
		names[m.Cluster] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// isObsolete reports whether a draft protects nothing: its backup has finished, or was interrupted long ago while it was pending.
func isObsolete(name string, draft *Manifest, index index) bool {
	return index.isFinished(draft.ID) || path.Ext(name) == pendingExtension && time.Since(draft.Ended) > staleAfter
}

// add accepts a nil manifest.
func (b *batch) add(id string, m *Manifest) {
	if m == nil {
		return
	}
	b.ids = append(b.ids, id)
	for o := range m.objects() {
		b.objects[o.Name] = prunedObject{size: o.Size}
	}
}

func (b *batch) spare(m *Manifest) {
	for o := range m.objects() {
		delete(b.objects, o.Name)
	}
}

// discount leaves the size of an object to a later batch, but not its deletion: another prune may remove that tombstone first.
func (b *batch) discount(m *Manifest) { b.update(m, func(o *prunedObject) { o.size = 0 }) }

func (b *batch) hold(m *Manifest) { b.update(m, func(o *prunedObject) { o.held = true }) }

// update changes the objects of the batch that a manifest names.
func (b *batch) update(m *Manifest, change func(*prunedObject)) {
	for o := range m.objects() {
		if pruned, found := b.objects[o.Name]; found {
			change(&pruned)
			b.objects[o.Name] = pruned
		}
	}
}

// bytes returns the size of the objects that can be deleted.
func (b *batch) bytes() (sum int64) {
	for _, o := range b.objects {
		if !o.held {
			sum += o.size
		}
	}
	return sum
}
