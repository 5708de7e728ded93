package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/objstore/s3"
)

// A bucket's lifecycle rules delete or archive objects by age, but a new backup shares old objects. A listing shows neither the expiry
// time nor every archive tier, so a backup asks about each of its objects.

// statsAtOnce is how many objects are described at a time.
const statsAtOnce = 16

// statEach describes objects, and passes each result to visit. The calls of visit do not overlap, and its first error ends them.
func (v *Vault) statEach(ctx context.Context, names []string, visit func(name string, info s3.ObjectInfo, err error) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(statsAtOnce)
	var mu sync.Mutex
	for _, name := range names {
		if running.Err() != nil {
			break
		}
		g.Go(func() error {
			info, err := v.Store.Stat(running, name)
			mu.Lock()
			defer mu.Unlock()
			return visit(name, info, err)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// expiresSoon reports whether half of an object's lifetime has passed. Copying it again then gives each backup at least the other half.
func expiresSoon(info s3.ObjectInfo) bool {
	return !info.Expires.IsZero() && info.Age > info.Expires.Sub(info.Modified)/2
}

// findReusable sets r.reusable to the objects of a backup that have their size, are readable, and do not expire soon.
func (r *copying) findReusable(ctx context.Context, last *Manifest) error {
	sizes, err := r.vault.Store.List(ctx, r.cluster)
	if err != nil {
		return err
	}
	var names []string
	var archived, denied bool
	for o := range last.objects() {
		archived = archived || sizes[o.Name] == archivedSize
		if sizes[o.Name] == o.Size {
			names = append(names, o.Name)
		}
	}
	r.reusable = map[string]time.Time{}
	err = r.vault.statEach(ctx, names, func(name string, info s3.ObjectInfo, err error) error {
		switch {
		case errors.Is(err, fs.ErrPermission):
			denied = true
		case err != nil:
			return ignoreMissing(err)
		case info.Archived:
			archived = true
		case !expiresSoon(info):
			r.reusable[name] = info.Expires
		}
		return nil
	})
	if archived {
		r.warn("files of the previous backup are archived, so their records are copied again; backups share files, so exclude " +
			r.vault.Store.String() + " from the bucket's lifecycle rules and archive tiers")
	}
	if denied {
		r.warn("access to files of the previous backup is denied, so their records are copied again")
	}
	return err
}

func (r *copying) isReusable(name string) bool {
	_, found := r.reusable[name]
	return found
}

// checkExpiry sets the expiry time of the backup, which is already listed, and warns of it.
func (r *copying) checkExpiry(ctx context.Context) {
	m := r.manifest
	expires, err := r.vault.expiry(ctx, m, r.reusable)
	m.Expires = expires
	if err != nil {
		r.warn(fmt.Sprintf("the files of backup %s could not be checked, so verify it: %v", m.ID, err))
	}
	if !expires.IsZero() {
		r.warn(r.vault.ExpiryWarning(m))
	}
}

// Expiry returns when a lifecycle rule deletes the first object of a backup. It is zero if the store announces no such time.
func (v *Vault) Expiry(ctx context.Context, m *Manifest) (time.Time, error) {
	return v.expiry(ctx, m, nil)
}

// expiry does not ask about the objects whose expiry times are known.
func (v *Vault) expiry(ctx context.Context, m *Manifest, known map[string]time.Time) (first time.Time, err error) {
	include := func(expires time.Time) {
		if !expires.IsZero() && (first.IsZero() || expires.Before(first)) {
			first = expires
		}
	}
	names := []string{manifestName(m.ID, extension)}
	for o := range m.objects() {
		expires, found := known[o.Name]
		include(expires)
		if !found {
			names = append(names, o.Name)
		}
	}
	err = v.statEach(ctx, names, func(_ string, info s3.ObjectInfo, err error) error {
		include(info.Expires)
		return err
	})
	return first, err
}

// ExpiryWarning explains [Manifest.Expires].
func (v *Vault) ExpiryWarning(m *Manifest) string {
	return fmt.Sprintf("backup %s can be restored only until %s, when a lifecycle rule expires some of its files; backups share files, "+
		"so exclude %s from rules that expire current versions, and use `whippet backup prune`",
		m.ID, m.Expires.UTC().Format("2006-01-02 15:04 MST"), v.Store)
}
