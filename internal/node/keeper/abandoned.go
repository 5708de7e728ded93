package keeper

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/storage/tier"
)

// An object is abandoned if it is above its partition's floor, but not of the partition's history: a copy of the cluster has uploaded it,
// or the cluster itself before it was restored from snapshots. Neither its term nor its name tells a survey so. Recovery points therefore
// list such objects. They may be the only copy of that other history, so they are deleted only after an operator's claim.

// collectAbandoned requires that the inventory was read after the listing.
func (c *collector) collectAbandoned(ctx context.Context, listed listing, v inventory) error {
	found, err := c.findAbandoned(ctx, listed, v)
	if err != nil {
		return err
	}
	c.mu.Lock()
	if c.abandoned[listed.group] = found; len(found) == 0 {
		delete(c.abandoned, listed.group)
	}
	c.mu.Unlock()
	var due []string
	for name, since := range found {
		if time.Since(since) >= c.delay && c.claims.takenOver.Load() {
			due = append(due, name.String())
		}
	}
	return c.deleteIfSole(ctx, due)
}

// findAbandoned returns a partition's abandoned objects, with the time at which each was first found.
func (c *collector) findAbandoned(ctx context.Context, listed listing, v inventory) (map[tier.Name]time.Time, error) {
	c.mu.Lock()
	before := c.abandoned[listed.group]
	c.mu.Unlock()
	logEnd := sync.OnceValues(func() (uint64, error) { return c.source.logEnd(ctx, v.partition) })
	found := map[tier.Name]time.Time{}
	for name, size := range listed.sizes {
		if v.floor.Dead(name) || v.accountsFor(name) {
			continue
		}
		if since, known := before[name]; known {
			found[name] = since
			continue
		}
		if v.sameEpoch(name) && name.Base >= (tier.Log{Objects: v.objects}).End() {
			if end, err := logEnd(); err != nil {
				return nil, err
			} else if name.Next <= end {
				continue // it may be an upload that is not in the manifest yet
			}
		}
		if _, replaces := v.objectAt(name); replaces {
			if placeholder, err := tier.IsPlaceholder(ctx, c.store, name, size); err != nil {
				return nil, err
			} else if placeholder {
				continue // likewise; a rebuild that missed it would take the corrupt object
			}
		}
		found[name] = time.Now()
	}
	return found, nil
}

func (v inventory) sameEpoch(name tier.Name) bool {
	return name.Generation == v.floor.Generation && name.Epoch == v.floor.Epoch
}

// accountsFor reports whether the partition lists an object, has given it up, or can still import it.
func (v inventory) accountsFor(name tier.Name) bool {
	if !v.sameEpoch(name) {
		return v.First > 0 && name.Generation == 0 && name.Epoch == tier.ImportEpoch
	}
	o, listed := v.objectAt(name)
	return listed && (o.Sum == name.Sum || o.IsPlaceholder())
}

// objectAt returns the partition's object with exactly the offsets of a name.
func (v inventory) objectAt(name tier.Name) (tier.Object, bool) {
	from := (tier.Log{Objects: v.objects}).ObjectsFrom(name.Base)
	if !v.sameEpoch(name) || len(from) == 0 {
		return tier.Object{}, false
	}
	return from[0], from[0].Base == name.Base && from[0].Next == name.Next
}

// abandonedNames returns the sorted names of all abandoned objects.
func (c *collector) abandonedNames() (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, found := range c.abandoned {
		for name := range found {
			names = append(names, name.String())
		}
	}
	slices.Sort(names)
	return names
}
