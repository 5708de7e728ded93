package share

import (
	"iter"
	"slices"
	"sort"
)

// blockSize is the number of offsets that share the bounds of their delivery times. It is part of the format.
const blockSize = 4096

// The memory of a timetable, with the spare capacity of its slices.
const (
	blockBytes  = 128
	memberBytes = 2
	entryBytes  = 10
)

// Bounds encloses delivery times, by the wall clock.
type Bounds struct{ Earliest, Latest uint64 }

func (b Bounds) with(other Bounds) Bounds {
	return Bounds{min(b.Earliest, other.Earliest), max(b.Latest, other.Latest)}
}

// timetable is the set of scheduled messages. The log has their times, so only the bounds of each block are replicated. Those tell a new
// primary which part of the log to read first, and retention how long to keep it.
type timetable struct {
	blocks []*block // ascending, and not empty
	size   uint64   // members
}

// block has the members among blockSize offsets.
type block struct {
	Bounds

	first   uint64   // a multiple of blockSize
	members []uint16 // ascending, relative to first

	entryCache // empty except in a dispatcher
}

func blockStart(offset uint64) uint64 { return offset - offset%blockSize }

func (b *block) span() Span { return Span{b.first, b.first + blockSize} }

func (b *block) offset(i int) uint64 { return b.first + uint64(b.members[i]) }

// search returns the index of the first member at or after an offset.
func (b *block) search(offset uint64) int {
	if offset <= b.first {
		return 0
	}
	i, _ := slices.BinarySearch(b.members, uint16(min(offset-b.first, blockSize)))
	return i
}

// search returns the index of the first block that ends after an offset.
func (t *timetable) search(offset uint64) int {
	start := blockStart(offset)
	return sort.Search(len(t.blocks), func(i int) bool { return t.blocks[i].first >= start })
}

// blocksIn returns the blocks that overlap s.
func (t *timetable) blocksIn(s Span) []*block {
	if s.Len() == 0 || t.size == 0 {
		return nil
	}
	rest := t.blocks[t.search(s.From):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].first >= s.To })]
}

// firstRun returns the first consecutive members in s. They are of one block.
func (t *timetable) firstRun(s Span) (found Span, in *block) {
	for _, b := range t.blocksIn(s) {
		members := b.members[b.search(s.From):b.search(s.To)]
		if len(members) == 0 {
			continue
		}
		n := sort.Search(len(members), func(i int) bool { return int(members[i]-members[0]) > i })
		from := b.first + uint64(members[0])
		return Span{from, from + uint64(n)}, b
	}
	return Span{}, nil
}

// within iterates over the runs of members in s, with the bounds of their block. The loop may modify t.
func (t *timetable) within(s Span) iter.Seq2[Span, Bounds] {
	return func(yield func(Span, Bounds) bool) {
		found, b := t.firstRun(s)
		for b != nil && yield(found, b.Bounds) {
			found, b = t.firstRun(Span{found.To, s.To})
		}
	}
}

// gaps iterates over the parts of s that have no members.
func (t *timetable) gaps(s Span) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for found := range t.within(s) {
			if found.From > s.From && !yield(Span{s.From, found.From}) {
				return
			}
			s.From = found.To
		}
		if s.Len() > 0 {
			yield(s)
		}
	}
}

// start returns the lowest member, or noEnd.
func (t *timetable) start() uint64 {
	if t.size == 0 {
		return noEnd
	}
	return t.blocks[0].offset(0)
}

func (t *timetable) count(s Span) (n uint64) {
	for _, b := range t.blocksIn(s) {
		n += uint64(b.search(s.To) - b.search(s.From))
	}
	return n
}

func (t *timetable) has(offset uint64) bool { return t.count(Span{offset, offset + 1}) > 0 }

// add adds members whose times are within some bounds.
func (t *timetable) add(s Span, bounds Bounds) {
	for offset := s.From; offset < s.To; offset++ {
		at := t.search(offset)
		if at == len(t.blocks) || t.blocks[at].first != blockStart(offset) {
			t.blocks = slices.Insert(t.blocks, at, &block{Bounds: bounds, first: blockStart(offset)})
		}
		b := t.blocks[at]
		i, present := slices.BinarySearch(b.members, uint16(offset-b.first))
		if present {
			continue
		}
		b.members = slices.Insert(b.members, i, uint16(offset-b.first))
		b.insertUnread(i)
		b.Bounds = b.with(bounds)
		t.size++
	}
}

// remove removes the members in s, and returns their number.
func (t *timetable) remove(s Span) (n uint64) {
	emptied := false
	for _, b := range t.blocksIn(s) {
		i := b.search(s.From)
		j := b.search(s.To)
		b.members = shrink(slices.Delete(b.members, i, j))
		b.deleteEntries(i, j)
		n += uint64(j - i)
		emptied = emptied || len(b.members) == 0
	}
	if emptied {
		t.blocks = shrink(slices.DeleteFunc(t.blocks, func(b *block) bool { return len(b.members) == 0 }))
	}
	t.size -= n
	return n
}

// shrink frees the memory of a slice that is mostly unused.
func shrink[E any](s []E) []E {
	if cap(s) > 2*len(s)+16 {
		return slices.Clone(s)
	}
	return s
}

// part returns an independent copy of the members in s, without their entries.
func (t *timetable) part(s Span) (out timetable) {
	for _, b := range t.blocksIn(s) {
		members := b.members[b.search(s.From):b.search(s.To)]
		if len(members) > 0 {
			out.blocks = append(out.blocks, &block{Bounds: b.Bounds, first: b.first, members: slices.Clone(members)})
			out.size += uint64(len(members))
		}
	}
	return out
}

// equal ignores the bounds, which follow from the members, however exact each primary has made them.
func (t *timetable) equal(other timetable) bool {
	return slices.EqualFunc(t.blocks, other.blocks, func(a, b *block) bool {
		return a.first == b.first && slices.Equal(a.members, b.members)
	})
}

// bytes returns the memory without the entries.
func (t *timetable) bytes() int { return len(t.blocks)*blockBytes + int(t.size)*memberBytes }
