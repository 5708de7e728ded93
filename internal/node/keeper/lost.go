package keeper

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// lostObjects is the metadata leader's list of missing, corrupt and archived objects. Collections, reads and verifications add to it. An
// object stays until all of it has been verified, or its partition no longer lists it. It is safe for concurrent use.
type lostObjects struct {
	added chan struct{} // capacity 1

	mu      sync.Mutex
	byGroup map[group.ID]map[tier.Name]bool
}

func newLostObjects() *lostObjects {
	return &lostObjects{added: make(chan struct{}, 1), byGroup: map[group.ID]map[tier.Name]bool{}}
}

func (l *lostObjects) set(name tier.Name, lost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch names := l.byGroup[name.Group]; {
	case !lost:
		if delete(names, name); len(names) == 0 {
			delete(l.byGroup, name.Group)
		}
	case names == nil:
		l.byGroup[name.Group] = map[tier.Name]bool{name: true}
		task.Signal(l.added)
	case !names[name]:
		names[name] = true
		task.Signal(l.added)
	}
}

func (l *lostObjects) counts() map[group.ID]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := map[group.ID]int{}
	for id, names := range l.byGroup {
		counts[id] = len(names)
	}
	return counts
}

// within returns a partition's lost objects, and forgets those that it no longer lists.
func (l *lostObjects) within(v inventory) (objects []tier.Object) {
	l.mu.Lock()
	names := maps.Clone(l.byGroup[v.Group()])
	l.mu.Unlock()
	for name := range names {
		if o, listed := v.find(name); listed {
			objects = append(objects, o)
		} else {
			l.set(name, false)
		}
	}
	return objects
}

func (l *lostObjects) forgetGroups(gone func(group.ID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byGroup, func(id group.ID, _ map[tier.Name]bool) bool { return gone(id) })
}

// find returns the object with a name, if the partition lists it.
func (v inventory) find(name tier.Name) (tier.Object, bool) {
	if from := (tier.Log{Objects: v.objects}).ObjectsFrom(name.Base); len(from) > 0 && v.name(from[0]) == name {
		return from[0], true
	}
	return tier.Object{}, false
}

// findMissing verifies the objects that were lost before. Of those that the listing lacks or shows as archived it reads the footers, since
// they may have been uploaded or restored.
func (c *collector) findMissing(ctx context.Context, listed listing, v inventory) error {
	if err := c.recheck(ctx, v, c.lost.within(v)); err != nil {
		return err
	}
	unlisted := slices.DeleteFunc(slices.Clone(v.objects), func(o tier.Object) bool {
		return listed.sizes[v.name(o)] == int64(o.Size) && !listed.archived[v.name(o)]
	})
	logged := false
	for batch := range slices.Chunk(unlisted, concurrentFooters) {
		problems, err := verifyObjects(ctx, c.store, v, batch, false)
		if err != nil {
			return err
		}
		for _, p := range problems {
			if c.lost.set(p.name, true); !logged {
				logged = true
				c.logger.Error("objects are missing from the object store; `whippet tier verify` lists them", "topic", v.topic.Kafka.Name,
					"partition", v.ID, "object", p.Object)
			}
		}
	}
	return nil
}

// recheck downloads lost objects, and forgets those that are intact.
func (c *collector) recheck(ctx context.Context, v inventory, objects []tier.Object) error {
	for batch := range slices.Chunk(objects, maxVerifications) {
		problems, err := verifyObjects(ctx, c.store, v, batch, true)
		if err != nil {
			return err
		}
		for _, o := range batch {
			if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Base == o.Base }) {
				c.lost.set(v.name(o), false)
			}
		}
	}
	return nil
}
