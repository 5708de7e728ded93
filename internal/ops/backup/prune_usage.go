package backup

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/objstore"
)

const (
	// maxListings limits how often a prune lists the manifests again because new ones have appeared.
	maxListings = 10
	// resumeWithin is how long the objects of an interrupted backup are kept for the next one.
	resumeWithin = 7 * 24 * time.Hour
)

// objectFlags say which manifests name an object. An orphan has none.
type objectFlags uint8

const (
	inPruned objectFlags = 1 << iota
	inDraft              // an unfinished backup may use it
	inListed
	// remains means that only pruned backups and drafts name it, and that it still exists.
	remains
)

// usage is what the manifests of a store say about its objects. It has the hashes of their names, which take a fraction of the memory.
// A collision merges the flags of two objects, and so never makes a needed one deletable.
type usage struct {
	flags map[uint64]objectFlags
	// runningSince is when the oldest backup began that may still be running, or the present.
	runningSince time.Time
}

func (u *usage) of(name string) objectFlags { return u.flags[xxh3.HashString(name)] }

func (u *usage) set(name string, flag objectFlags) { u.flags[xxh3.HashString(name)] |= flag }

// add accepts a nil manifest.
func (u *usage) add(m *Manifest, flag objectFlags) {
	for o := range m.objects() {
		u.set(o.Name, flag)
	}
}

func (u *usage) addRunning(began time.Time) {
	if began.Before(u.runningSince) {
		u.runningSince = began
	}
}

// readUsage reads each manifest once. The backups with the given IDs count as pruned.
func (p *Prune) readUsage(ctx context.Context, activity string, pruned []string) (*usage, error) {
	u := &usage{flags: map[uint64]objectFlags{}, runningSince: time.Now()}
	for i, id := range pruned {
		p.progress(activity, i, len(pruned))
		m, err := p.read(ctx, id)
		if err != nil {
			return nil, err
		}
		u.add(m, inPruned)
	}
	return u, p.addOthers(ctx, u, slices.Concat(pruned, p.Unreadable))
}

// addOthers adds all backups except some. A listing is not atomic, and may miss a manifest that changes its state, so it continues until
// two listings in a row show nothing new.
func (p *Prune) addOthers(ctx context.Context, u *usage, except []string) error {
	read := map[string]bool{}
	for _, id := range except {
		read[id] = true
	}
	unchanged := 0
	for range maxListings {
		index, err := p.vault.index(ctx)
		if err != nil {
			return err
		}
		if err := p.addUnfinished(ctx, u, index); err != nil {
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
			u.add(m, inListed)
			read[id] = true
			unchanged = 0
		}
		if unchanged == 2 {
			return nil
		}
	}
	return errors.New("new backups keep appearing: repeat the command when fewer are running")
}

// addUnfinished adds the backups that are running or were interrupted.
func (p *Prune) addUnfinished(ctx context.Context, u *usage, index index) error {
	for _, id := range index.heartbeats {
		began, fresh := parseHeartbeat(id)
		if fresh {
			u.addRunning(began)
		}
	}
	for _, name := range p.drafts(index) {
		m, _, err := p.readDraft(ctx, name, index)
		if err != nil {
			return err
		}
		if m != nil {
			u.add(m, inDraft)
			u.addRunning(m.Began) // releases before 0.7.0 write no heartbeats
		}
	}
	return nil
}

// drafts returns the names under which backups write their manifests before they are listed.
func (p *Prune) drafts(index index) (names []string) {
	for _, id := range index.pending {
		names = append(names, manifestName(id, pendingExtension))
	}
	for _, cluster := range p.clusters {
		names = append(names, path.Join(objects, cluster, unfinished))
	}
	return names
}

// readDraft returns a draft that protects its objects, or nil. An obsolete draft exists, but its backup has finished or was abandoned.
func (p *Prune) readDraft(ctx context.Context, name string, index index) (m *Manifest, obsolete bool, err error) {
	m, err = p.readObject(ctx, name)
	if errors.Is(err, objstore.ErrArchived) {
		return nil, true, nil // no backup can resume from it
	}
	if m == nil {
		return nil, false, err
	}
	if index.isFinished(m.ID) {
		return nil, true, nil
	}
	info, err := p.vault.Store.Stat(ctx, name)
	if err != nil {
		return m, false, ignoreMissing(err)
	}
	resumable := path.Base(name) == unfinished && !p.isSuperseded(m)
	if resumable {
		obsolete = info.Age > resumeWithin
	} else {
		obsolete = info.Age > staleAfter
	}
	if obsolete {
		return nil, true, nil
	}
	return m, false, nil
}

// isSuperseded reports whether the next backup would build on a listed one instead of a draft.
func (p *Prune) isSuperseded(draft *Manifest) bool {
	return slices.ContainsFunc(p.kept, func(b candidate) bool {
		return b.ID > draft.ID && b.Cluster == draft.Cluster && b.Encrypted == draft.Encrypted
	})
}

// needsTombstone reports whether an object of a pruned backup remains. Each backup that names such an object keeps its tombstone, since
// another prune may remove one of them.
func (p *Prune) needsTombstone(ctx context.Context, u *usage, id string) (bool, error) {
	m, err := p.read(ctx, id)
	for o := range m.objects() {
		if u.of(o.Name)&remains != 0 {
			return true, nil
		}
	}
	return false, err
}
