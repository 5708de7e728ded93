package tier

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A suffix must be in the cache all at once. It has at most so many objects, and this fraction of the memory.
	maxSuffixObjects = 64
	suffixShare      = 4
)

// LoadSuffix has all blocks with the offsets [from, to) loaded together. If they are too many for the cache, it takes the newest ones.
// It returns the first offset that it has loaded. from must be below to and End.
func (l Log) LoadSuffix(from, to uint64) (first uint64, err error) {
	c, objects := l.Cache, l.ObjectsFrom(from)
	if c == nil {
		return 0, &LoadError{l.footerOf(objects[0]).name, errNoStore}
	}
	objects = objects[:min(len(objects), len(objects)-len(l.ObjectsFrom(to-1))+1)]
	c.mu.Lock()
	defer c.mu.Unlock()
	now, left := time.Now(), c.blocks.limit/suffixShare
	for _, o := range slices.Backward(objects[max(0, len(objects)-maxSuffixObjects):]) {
		if left <= 0 {
			break
		}
		footer, unloaded := c.demand(l.footerOf(o), now)
		if unloaded != nil {
			err, left = cmp.Or(err, unloaded), left-int64(o.Size)
			continue
		}
		for _, b := range slices.Backward(blocksFrom(footer.layout, from)) {
			if b.Base >= to || b.Base == b.Next || left <= 0 {
				continue
			}
			first, left = max(from, b.Base), left-b.Size
			p := l.partOf(o, b)
			if e := c.blocks.find(p.key(), now); e == nil || !e.loaded() { // a loaded block keeps its protection until it is read
				_, unloaded := c.demand(p, now)
				err = cmp.Or(err, unloaded)
			}
		}
	}
	return first, err
}
