package tier

import (
	"slices"
	"sort"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/reader"
)

// Log is the offloaded part of a partition at one instant. Its methods never wait: they fail with a *Pending or a *LoadError unless the
// cache has what they need. The zero value is empty.
type Log struct {
	Cache      *Cache // nil = the node has no store
	Group      group.ID
	Generation uint64
	Epoch      uint32
	Objects    []Object // contiguous; shared and immutable
}

// End returns the offset after the last object, or 0 if there is none.
func (l Log) End() uint64 {
	if len(l.Objects) == 0 {
		return 0
	}
	return l.Objects[len(l.Objects)-1].Next
}

// ObjectsFrom returns the objects from the first one that ends after an offset.
func (l Log) ObjectsFrom(offset uint64) []Object {
	return l.Objects[sort.Search(len(l.Objects), func(i int) bool { return l.Objects[i].Next > offset }):]
}

func (l Log) partOf(o Object, b Block) part {
	return part{Name{Group: l.Group, Generation: l.Generation, Epoch: l.Epoch, Base: o.Base, Next: o.Next, Sum: o.Sum}, o, b}
}

func (l Log) footerOf(o Object) part {
	return l.partOf(o, Block{Pos: o.footerPos(), Size: int64(o.FooterBytes)})
}

// Footer returns the footer of one of the objects.
func (l Log) Footer(o Object) (*Footer, error) {
	loaded, err := l.loadFooter(o)
	return loaded.footer, err
}

// BlockAtTime returns the first block of an object with a message that was appended at or after a time, or else its first block. Of a
// split block it returns one piece, since the cache may be unable to hold several at once.
func (l Log) BlockAtTime(o Object, at uint64) (Block, error) {
	f, err := l.loadFooter(o)
	if err != nil {
		return Block{}, err
	}
	return f.layout[max(0, slices.IndexFunc(f.layout, func(b Block) bool { return b.LastTime >= at }))], nil
}

func (l Log) loadFooter(o Object) (content, error) {
	c, footer := l.Cache, l.footerOf(o)
	if c == nil {
		return content{}, &LoadError{footer.name, errNoStore}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, err := c.demand(footer, time.Now())
	if err != nil {
		return content{}, err
	}
	return e.content, nil
}

// View replaces dst with a view for a read of some offsets and about maxBytes bytes from an offset below End. It has at least the batch
// with that offset, and ends with the cached blocks or with the object. Consecutive calls start read-ahead.
func (l Log) View(dst *reader.View, from, offsets uint64, maxBytes int) error {
	dst.Release()
	o := l.ObjectsFrom(from)[0]
	f, err := l.loadFooter(o)
	if err != nil {
		return err
	}
	from = max(from, o.Base)
	c, blocks := l.Cache, blocksFrom(f.layout, from)
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	s := c.streams.follow(l.Group, from, blocks[0], now)
	s.releasePassed(&c.blocks)
	defer l.readAhead(s, now)
	e, err := c.demand(l.partOf(o, blocks[0]), now)
	if err != nil {
		return err
	}
	dst.Group, dst.Remote, dst.Aborts = uint64(l.Group), true, f.footer.Aborts
	e.read = true
	add := func(e *entry) {
		e.block.appendTo(dst)
		s.end, s.viewed = e.Next, append(s.viewed, e)
		c.stats.Hits++
	}
	add(e)
	for _, b := range blocks[1:] {
		if b.Base == b.Next {
			continue
		}
		if e = c.blocks.find(partKey{e.name, b.Pos, b.Size}, now); e == nil || !e.loaded() || b.Base-from >= offsets || maxBytes <= 0 {
			break
		}
		add(e)
		maxBytes -= int(b.Size)
	}
	return nil
}

// NeedsLoad reports whether a read from an offset would have to wait for the store. It starts no load.
func (l Log) NeedsLoad(from uint64) bool {
	c := l.Cache
	if c == nil || from >= l.End() {
		return false
	}
	o := l.ObjectsFrom(from)[0]
	footer := l.footerOf(o)
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.footers.entries[footer.key()]
	if e != nil && e.loaded() {
		block := l.partOf(o, blocksFrom(e.layout, max(from, o.Base))[0])
		e = c.blocks.entries[block.key()]
	}
	return e == nil || !e.loaded()
}

// EstimateTime interpolates the append time of an offset below End. It does not use the store.
func (l Log) EstimateTime(offset uint64) uint64 {
	o := l.ObjectsFrom(offset)[0]
	share := float64(max(offset, o.Base)-o.Base) / float64(max(o.Next-o.Base-1, 1))
	return o.FirstTime + uint64(share*float64(o.LastTime-o.FirstTime))
}
