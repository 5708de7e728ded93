package reader

import (
	"sync"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// cursor is where a read of a Source stopped. The consumer's next read starts there, and not at the previous index entry.
//
// Nothing needs to invalidate a cursor: a segment whose bytes change gets a new Source, which no cursor matches.
type cursor struct {
	source Source
	offset uint64
	state  record.State // before the record that has the offset
	// headerOnly means that the rest of that record will probably come from a cache or by its outline, so reading ahead would be wasted.
	headerOnly bool
}

// cursors holds the positions of a few consumers. Further ones replace each other in turn.
type cursors struct {
	mu     sync.Mutex
	slots  [4]cursor
	victim int // the next slot to replace
}

// find returns the cursor at an offset. c may be nil.
func (c *cursors) find(source Source, offset uint64) (cursor, bool) {
	if c == nil {
		return cursor{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.slots {
		if slot := &c.slots[i]; slot.offset == offset && slot.source == source {
			return *slot, true
		}
	}
	return cursor{}, false
}

// saveCursor records where a scan stopped. A scan that began at a cursor is sequential, so it reuses that slot and prefetches.
func (r *Reader) saveCursor(stop *cursor, start *scanStart, f File) {
	if r.cursors.Load() == nil {
		r.cursors.CompareAndSwap(nil, new(cursors))
	}
	c := r.cursors.Load()
	c.mu.Lock()
	at := -1
	for i := range c.slots {
		if slot := &c.slots[i]; (slot.offset == stop.offset || start.resumed && slot.offset == start.offset) && slot.source == stop.source {
			at = i
		}
	}
	if at < 0 {
		at, c.victim = c.victim, (c.victim+1)%len(c.slots)
	}
	c.slots[at] = *stop
	c.mu.Unlock()
	// Once per MaxReadSize, because the call walks the page cache.
	if start.resumed && stop.state.Pos/record.MaxReadSize != start.state.Pos/record.MaxReadSize {
		f.Prefetch(stop.state.Pos, record.MaxReadSize)
	}
}
