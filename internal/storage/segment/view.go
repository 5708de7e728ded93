package segment

import (
	"sort"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// View replaces dst with a view for a read of at most maxCount messages and about maxBytes bytes from an offset. The limits only bound
// what is taken from the tail cache. dst.End includes uncommitted entries, so the caller lowers it, and must release dst.
//
// It holds l.mu once, for reading, does no I/O, and does not allocate if dst is reused.
func (l *Log) View(dst *reader.View, from uint64, maxCount uint32, maxBytes int) error {
	dst.Release()
	l.mu.RLock()
	defer l.mu.RUnlock()
	segs, err := l.fillView(dst)
	if err != nil || maxCount == 0 {
		return err
	}
	l.noteRead()
	if from = max(from, dst.Start); from >= dst.TailStart.Offset {
		l.o.Cache.hits.Add(1)
	} else {
		l.o.Cache.misses.Add(1)
		// A result can be smaller than its records, but not by half. If it is, it ends early, which is harmless.
		if dst.TailStart.Offset-from >= uint64(maxCount) || fileBytesAfter(segs, from, dst.TailStart.Index)/2 >= int64(max(maxBytes, 1)) {
			return nil
		}
	}
	items := l.itemsOf(segs)
	for next := max(from, dst.TailStart.Offset); next-from < uint64(maxCount) && (maxBytes > 0 || len(dst.Tail) == 0); {
		if len(items) > 0 && items[0].st.Offset <= next { // an earlier batch, or a run of control entries
			items = items[sort.Search(len(items), func(i int) bool { return items[i].st.Offset > next }):]
		}
		if len(items) == 0 {
			break
		}
		it := &items[0]
		it.addTo(dst)
		// Count no more than the batch takes in any form: nothing if the read begins inside it.
		if size := len(it.data); record.BaseOffset(it.data) >= from {
			if unpacked := int(record.UnpackedLength(it.data)); unpacked > 0 {
				size = min(size, unpacked)
			}
			maxBytes -= size
		}
		next, items = it.st.Offset, items[1:]
	}
	return nil
}

// ViewAtTime is View for a search for the first message that was appended at or after a time.
func (l *Log) ViewAtTime(dst *reader.View, at uint64) error {
	dst.Release()
	l.mu.RLock()
	defer l.mu.RUnlock()
	segs, err := l.fillView(dst)
	if err != nil {
		return err
	}
	if err := l.checkImage(); err != nil {
		dst.Missing = err
	}
	// Timestamps ascend only within a segment, so each may have a match.
	for items := l.itemsOf(segs); len(items) > 0; {
		n := sort.Search(len(items), func(i int) bool { return items[i].s != items[0].s })
		for i := sort.Search(n, func(i int) bool { return items[i].st.Timestamp >= at }); i < n; i++ {
			if record.KindOf(items[i].data) == record.KindData {
				items[i].addTo(dst)
				break
			}
		}
		items = items[n:]
	}
	return nil
}

// fillView sets all of a view but its tail, and returns the segments in it. l.mu is held.
func (l *Log) fillView(dst *reader.View) ([]*seg, error) {
	if err := l.usable(); err != nil {
		return nil, err
	}
	lo, hi := l.visibleRange()
	first, last := l.segs[lo], l.segs[hi-1]
	dst.Group, dst.Start, dst.End, dst.Missing = l.o.Group, first.start.Offset, last.end.Offset, l.checkStart(first)
	dst.Segments, dst.Image.Source = l.sealed[lo:hi-1:hi-1], l
	dst.Active.Start, dst.Active.End, dst.Active.Source = last.start, last.end, last.source
	switch {
	case len(l.items) == 0 || l.items[0].st.Index > last.end.Index:
		dst.TailStart = last.end
	case l.items[0].st.Index <= first.firstIndex():
		dst.TailStart = first.start
	default:
		dst.TailStart = l.fileEnd(l.items[0].s)
	}
	return l.segs[lo:hi], nil
}

// itemsOf returns the entries in memory that belong to consecutive segments. l.mu is held.
func (l *Log) itemsOf(segs []*seg) []item {
	if len(l.items) == 0 {
		return nil
	}
	first := l.items[0].st.Index
	upTo := func(index uint64) int { return int(min(max(index+1, first)-first, uint64(len(l.items)))) }
	return l.items[upTo(segs[0].start.Index):upTo(segs[len(segs)-1].end.Index)]
}

// addTo appends an entry to the tail of a view. l.mu is held, which keeps the log's own reference to the memory alive.
func (it *item) addTo(v *reader.View) {
	if it.mem != nil {
		it.mem.Retain()
	}
	v.Tail = append(v.Tail, reader.Cached{Data: it.data, Mem: it.mem, Term: it.st.Term, Chain: it.st.Chain})
}

// fileBytesAfter returns a lower bound of the data bytes between an offset and the entry at a later index, from the index entries that are
// in memory and the last two segments. It lets a consumer that is far behind leave the tail cache alone. l.mu is held.
func fileBytesAfter(segs []*seg, from, index uint64) (bytes int64) {
	at := sort.Search(len(segs)-1, func(i int) bool { return segs[i].end.Index >= index })
	s := segs[at]
	if at > 0 && from <= segs[at-1].start.Offset {
		bytes = segs[at-1].end.DataBytes()
	}
	end := s.entries.ByIndex(index - s.start.Index)
	begin := 0
	if from > s.start.Offset {
		begin = s.entries.ByOffset(from-s.start.Offset) + 1
	}
	if begin < end {
		bytes += s.entries[end].State(s.start).DataBytes() - s.entries[begin].State(s.start).DataBytes()
	}
	return bytes
}

// publishSealed extends l.sealed to all segments but the last. Appending is safe although views share the array, because none of them
// reaches beyond the old length. l.mu is held.
func (l *Log) publishSealed() {
	for _, s := range l.segs[len(l.sealed) : len(l.segs)-1] {
		l.sealed = append(l.sealed, reader.Segment{Start: s.start, End: s.end, Source: s.source})
	}
}
