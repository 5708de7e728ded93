package acl

import (
	"iter"
	"slices"
	"sort"
)

// chunkSize balances the two copies that an insertion makes: of one chunk, and of the list of chunks.
const chunkSize = 256

// list is an immutable sorted sequence in non-empty chunks. A changed list shares its unchanged chunks with the original.
type list [][]*entry

// position is the index of a chunk and an index in it. The end of a list is {len(list), 0}.
type position struct{ chunk, at int }

// search returns the position of the first entry for which reached is true. It must be true for all later entries too.
func (l list) search(reached func(*entry) bool) position {
	chunk := sort.Search(len(l), func(i int) bool { return reached(l[i][len(l[i])-1]) })
	if chunk == len(l) {
		return position{chunk, 0}
	}
	entries := l[chunk]
	return position{chunk, sort.Search(len(entries), func(i int) bool { return reached(entries[i]) })}
}

// from iterates over the entries from a position on.
func (l list) from(p position) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		at := p.at
		for _, chunk := range l[p.chunk:] {
			for _, e := range chunk[at:] {
				if !yield(e) {
					return
				}
			}
			at = 0
		}
	}
}

// before returns the entry that precedes a position, or nil.
func (l list) before(p position) *entry {
	switch {
	case p.at > 0:
		return l[p.chunk][p.at-1]
	case p.chunk > 0:
		return l[p.chunk-1][len(l[p.chunk-1])-1]
	}
	return nil
}

// with returns the list plus entries that it does not have. It sorts added.
func (l list) with(added []*entry, compare func(a, b *entry) int) list {
	slices.SortFunc(added, compare)
	if len(l) == 0 {
		return slices.Collect(slices.Chunk(slices.Clone(added), chunkSize))
	}
	next := make(list, 0, len(l)+1)
	for i, chunk := range l {
		n := 0
		for n < len(added) && (i == len(l)-1 || compare(added[n], chunk[len(chunk)-1]) < 0) {
			n++
		}
		if n > 0 {
			chunk, added = slices.Concat(chunk, added[:n]), added[n:]
			slices.SortFunc(chunk, compare)
		}
		for len(chunk) >= 2*chunkSize {
			next, chunk = append(next, slices.Clone(chunk[:chunkSize])), chunk[chunkSize:]
		}
		next = append(next, chunk)
	}
	return next
}

// without returns the list minus entries that it has. It sorts removed.
func (l list) without(removed []*entry, compare func(a, b *entry) int) list {
	slices.SortFunc(removed, compare)
	next := make(list, 0, len(l))
	for _, chunk := range l {
		if len(removed) > 0 && compare(removed[0], chunk[len(chunk)-1]) <= 0 {
			var kept []*entry
			for _, e := range chunk {
				if len(removed) > 0 && e == removed[0] {
					removed = removed[1:]
				} else {
					kept = append(kept, e)
				}
			}
			chunk = kept
		}
		if len(chunk) > 0 {
			next = append(next, chunk)
		}
	}
	return next
}
