package share

import "slices"

// keyBits is how much of a key's hash an entry has.
const keyBits = 24

// entry is what a dispatcher has read of a scheduled message: its time in units of dueResolution, and then a part of its key's hash.
// It is 0 until then.
type entry uint64

func entryOf(t DeliveryTime) entry {
	return entry(max(1, roundUp(t.At)/dueResolution)<<keyBits | t.KeyHash%(1<<keyBits))
}

func (e entry) due() uint64 { return uint64(e>>keyBits) * dueResolution }

func (e entry) mayHaveKey(hash uint64) bool { return (uint64(e)^hash)%(1<<keyBits) == 0 }

// entryCache has the entries of a block's members. A dispatcher reads them when they are about to be needed.
type entryCache struct {
	entries  []entry // parallel to the members, or nil
	read     int     // entries that are not 0
	nextDue  uint64  // the earliest time of those; see block.summarize
	outdated bool    // the entries have changed since
	retryAt  uint64  // monotonic; the last read has failed
}

func (c *entryCache) insertUnread(i int) {
	if c.entries != nil {
		c.entries = slices.Insert(c.entries, i, 0)
	}
}

func (c *entryCache) deleteEntries(i, j int) {
	if c.entries == nil {
		return
	}
	for _, e := range c.entries[i:j] {
		if e != 0 {
			c.read--
		}
	}
	c.entries = shrink(slices.Delete(c.entries, i, j))
}

// entry returns that of a member.
func (b *block) entry(i int) entry {
	if b.entries == nil {
		return 0
	}
	return b.entries[i]
}

func (b *block) setEntry(i int, e entry) {
	if b.entries == nil {
		b.entries = make([]entry, len(b.members))
	}
	if b.entries[i] == 0 {
		b.read++
	}
	b.entries[i] = e
}

// unread returns the offsets from the first member without an entry to the last member.
func (b *block) unread() Span {
	if b.read == len(b.members) {
		return Span{}
	}
	return Span{b.offset(max(0, slices.Index(b.entries, 0))), b.offset(len(b.members)-1) + 1}
}

// summarize updates nextDue after a change of the entries, and makes the bounds exact if all have been read. It reports whether that
// has changed them.
func (b *block) summarize() (changed bool) {
	exact := Bounds{Earliest: noEnd}
	for _, e := range b.entries {
		if e != 0 {
			exact = exact.with(Bounds{e.due(), e.due()})
		}
	}
	b.nextDue = exact.Earliest
	b.outdated = false
	if b.read < len(b.members) || b.Bounds == exact {
		return false
	}
	b.Bounds = exact
	return true
}

// pending counts the members that are not due at a time, and returns the earliest of their times or noEnd. Those without an entry count as
// long as any member may be pending.
func (b *block) pending(wall uint64) (n, next uint64) {
	switch {
	case b.Latest <= wall:
		return 0, noEnd
	case b.Earliest > wall || b.entries == nil:
		return uint64(len(b.members)), max(b.Earliest, wall)
	}
	next = noEnd
	for _, e := range b.entries {
		if e == 0 {
			n++
			next = min(next, b.Latest)
		} else if e.due() > wall {
			n++
			next = min(next, e.due())
		}
	}
	return n, next
}
