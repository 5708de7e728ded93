package segment

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// smallBody is the size up to which a body is copied after its header, which
// costs less than a buffer of its own in the vectored write.
const smallBody = 1024

// cut describes what a cut of the log's end changes.
type cut struct {
	st      record.State // after the last entry that stays
	at      int          // segment that becomes active
	s       *seg
	entries record.Index // of its index, those that stay
	remove  []*seg       // later segments, newest first
}

// Append puts entries into the log: consecutive indexes, the first at most one
// after the end. Entries from the first index on that are there already are
// cut. Data batches must have the offsets that follow. On an error nothing has
// changed. The log keeps Entry.Data. Owner.
func (l *Log) Append(entries []record.Entry) (*Write, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	if l.unreadable != nil {
		return nil, l.unreadable
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("%w: no entries", ErrInvalidEntry)
	}
	first, last := entries[0].Index, l.active().end.Index
	switch {
	case first == 0 || first > last+1:
		return nil, fmt.Errorf("%w: index %d after %d", ErrInvalidEntry, first, last)
	case first <= l.committed:
		return nil, fmt.Errorf("%w: index %d, committed %d", ErrCommitted, first, l.committed)
	}
	var c *cut
	cur, st := l.active(), l.active().end
	if first <= last {
		var err error
		if c, err = l.planCut(first - 1); err != nil {
			return nil, err
		}
		cur, st = c.s, c.st
	}
	need, err := checkEntries(entries, st)
	if err != nil {
		return nil, err
	}
	w := newWrite(l, first, entries[len(entries)-1].Index, need)
	if c != nil {
		w.ops = append(w.ops, op{kind: opCut, s: c.s, cut: c})
	}
	w.build(entries, cur, st)
	l.publish(w, c)
	return w, nil
}

// checkEntries tells whether entries continue the log at st, and how much
// memory their headers take.
func checkEntries(entries []record.Entry, st record.State) (need int, err error) {
	bad := func(e *record.Entry, format string, args ...any) error {
		return fmt.Errorf("%w: index %d: %s", ErrInvalidEntry, e.Index, fmt.Sprintf(format, args...))
	}
	for i := range entries {
		e := &entries[i]
		switch {
		case e.Index != st.Index+1:
			return 0, bad(e, "follows index %d", st.Index)
		case e.Term < st.Term || e.Term == 0:
			return 0, bad(e, "term %d after term %d", e.Term, st.Term)
		case len(e.Data) > record.MaxSize:
			return 0, bad(e, "%d bytes", len(e.Data))
		}
		st.Index, st.Term = e.Index, e.Term
		if kind, body, ok := record.ParseControl(e.Data); ok {
			if kind == record.KindData {
				return 0, bad(e, "control entry of kind 0")
			}
			if kind == record.KindPurge {
				if len(body) < 8 || le.Uint64(body) <= st.Generation {
					return 0, bad(e, "purge generation is not greater than %d", st.Generation)
				}
				st.Generation, st.Offset = le.Uint64(body), 0
			}
			need += record.ControlHeaderSize + 8
			if len(body) <= smallBody {
				need += len(body)
			}
			continue
		}
		switch {
		case !record.IsData(e.Data):
			return 0, bad(e, "neither a batch nor a control entry")
		case !record.IsStamped(e.Data):
			return 0, bad(e, "batch without an origin stamp")
		case record.BaseOffset(e.Data) != st.Offset:
			return 0, bad(e, "base offset %d instead of %d", record.BaseOffset(e.Data), st.Offset)
		case record.MessageCount(e.Data) == 0:
			return 0, bad(e, "batch without messages")
		}
		st.Offset += uint64(record.MessageCount(e.Data))
		need += record.HeaderSize
		if len(e.Data) <= record.HeaderSize+smallBody {
			need += len(e.Data) - record.HeaderSize
		}
	}
	return need, nil
}

// build makes the records, segments and index entries of a write.
func (w *Write) build(entries []record.Entry, cur *seg, st record.State) {
	l := w.l
	w.active, w.end = cur, st
	if !cur.headerQueued {
		w.beginSegment(cur)
	} else {
		w.beginOp(cur, st.Pos)
	}
	for i := range entries {
		e := &entries[i]
		before := st
		var ts uint64
		if _, body, ok := record.ParseControl(e.Data); ok {
			st = w.control(e, body, st)
		} else {
			st = w.data(e, st)
			ts = st.Timestamp
		}
		if entry, ok := cur.x.Add(cur.start, before, ts); ok {
			w.idx = append(w.idx, indexRec{cur, entry})
			w.ops[len(w.ops)-1].idx++
		}
		w.items = append(w.items, item{e.Data, e.Mem, cur, st})
		w.end = st
		if next, ended := l.ended(cur.start, st); ended {
			w.ops = append(w.ops, op{kind: opSeal, s: cur, end: st})
			cur = l.newSegment(next, cur)
			st = cur.start
			w.segs = append(w.segs, cur)
			w.beginSegment(cur)
		}
	}
	w.active = cur
}

// beginOp starts a run of bytes in a segment.
func (w *Write) beginOp(s *seg, pos int64) {
	w.run = -1
	w.ops = append(w.ops, op{kind: opWrite, s: s, off: pos, v0: len(w.vecs), v1: len(w.vecs)})
}

// beginSegment starts a run with the header of a new file.
func (w *Write) beginSegment(s *seg) {
	w.beginOp(s, 0)
	w.ops[len(w.ops)-1].create = true
	s.headerQueued = true
	record.PutSegmentHeader(w.alloc(record.SegmentHeaderSize), w.l.o.Group, s.start)
}

// data adds the record of a batch: the entry's header with the stamp filled in,
// and the rest of the entry as it is.
func (w *Write) data(e *record.Entry, st record.State) record.State {
	small := len(e.Data) <= record.HeaderSize+smallBody
	n := record.HeaderSize
	if small {
		n = len(e.Data)
	}
	b := w.alloc(n)
	st = record.PutDataHeader(b, e, st)
	if small {
		copy(b[record.HeaderSize:], e.Data[record.HeaderSize:])
	} else {
		w.raw(e.Data[record.HeaderSize:])
	}
	return st
}

// control adds the record of a control entry.
func (w *Write) control(e *record.Entry, body []byte, st record.State) record.State {
	length := record.ControlLength(int64(len(body)))
	small := len(body) <= smallBody
	n := record.ControlHeaderSize
	if small {
		n = int(length)
	}
	b := w.alloc(n)
	st = record.PutControlHeader(b, e, st)
	if small {
		clear(b[record.ControlHeaderSize+copy(b[record.ControlHeaderSize:], body):])
	} else {
		w.raw(body)
		if pad := int(length) - record.ControlHeaderSize - len(body); pad > 0 {
			clear(w.alloc(pad))
		}
	}
	return st
}

// publish makes a write's entries part of the log.
func (l *Log) publish(w *Write, c *cut) {
	var freed, added int64
	l.mu.Lock()
	if c != nil {
		freed = l.applyCut(c)
	}
	l.segs = append(l.segs, w.segs...)
	for i := range w.idx {
		s := w.idx[i].s
		s.entries = append(s.entries, w.idx[i].e)
	}
	if len(l.items) == 0 && len(w.items) > 0 {
		l.beforeItems = boundaryOf(w.items[0].s.end)
	}
	if cap(l.items) == 0 {
		l.items = make([]item, 0, max(4, len(w.items)))
	}
	for i := range w.items {
		it := &w.items[i]
		added += it.cost()
		it.s.end = it.st
		l.addTerm(it.st.Index, it.st.Term)
	}
	l.items = append(l.items, w.items...)
	l.publishSealed() // after the loop above, which sets the ends of the segments
	l.outstanding = append(l.outstanding, w)
	e := min(l.applied, l.written)
	l.mu.Unlock()
	l.appended += uint64(w.bytes)
	l.o.Cache.used.Add(added - freed)
	l.noteAppend(added)
	l.evictTo(e)
}

// planCut finds out what a cut after an index changes; it changes nothing.
func (l *Log) planCut(last uint64) (*cut, error) {
	at := l.segmentOf(last + 1)
	if at < 0 {
		return nil, fmt.Errorf("%w: index %d", ErrTrimmed, last)
	}
	s := l.segs[at]
	st, err := l.stateAfter(last)
	if err != nil {
		return nil, err
	}
	c := &cut{st: st, at: at, s: s}
	entries, err := l.indexOf(s)
	if err != nil {
		return nil, err
	}
	if n := entries.ByIndex(last+1-s.firstIndex()) + 1; n > 0 {
		// An entry for the first record that goes, goes too.
		if uint64(entries[n-1].Index) == last+1-s.firstIndex() {
			n--
		}
		c.entries = append(record.Index(nil), entries[:n]...)
	}
	for i := len(l.segs) - 1; i > at; i-- {
		c.remove = append(c.remove, l.segs[i])
	}
	return c, nil
}

// applyCut takes the entries after a cut out of the log; l.mu is held. It
// returns how many bytes of memory became free.
func (l *Log) applyCut(c *cut) (freed int64) {
	s := c.s
	for _, old := range l.segs[c.at+1:] {
		old.source.gone.Store(true)
		l.o.Handles.dropIndex(old)
	}
	l.detached = append(l.detached, l.segs[c.at+1:]...)
	l.cuts++
	l.written = min(l.written, c.st.Index)
	s.source.gone.Store(true)
	s.source = &source{log: l, seg: s}
	l.sealed = slices.Clip(l.sealed[:c.at]) // the next append must not overwrite what views share
	clear(l.segs[c.at+1:])
	l.segs = l.segs[:c.at+1]
	l.o.Handles.dropIndex(s)
	s.entries, s.end = c.entries, c.st
	s.partialIndex = nil
	s.x.Resume(s.entries, s.start, s.end)
	n := len(l.items)
	for n > 0 && l.items[n-1].st.Index > c.st.Index {
		n--
		freed += l.items[n].cost()
	}
	clear(l.items[n:])
	l.items = l.items[:n]
	for n := len(l.terms); n > 0 && l.terms[n-1].index > c.st.Index; n-- {
		l.terms = l.terms[:n-1]
	}
	return freed
}

// segmentOf returns the segment that has an index, or would have it as its
// next, preferring the later one. -1 when the index was trimmed. Owner, or
// with l.mu held.
func (l *Log) segmentOf(index uint64) int {
	for i := len(l.segs) - 1; i >= 0; i-- {
		if l.segs[i].firstIndex() <= index {
			return i
		}
	}
	return -1
}

// stateInMemory returns the state after an entry, or else the segment from whose file it must be read.
func (l *Log) stateInMemory(index uint64) (record.State, *seg, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	at := l.segmentOf(index + 1)
	if at < 0 {
		return record.State{}, nil, ErrTrimmed
	}
	s := l.segs[at]
	switch i := l.itemOf(index); {
	case index > l.active().end.Index:
		return record.State{}, nil, ErrOutOfRange
	case index == s.start.Index:
		return s.start, nil, nil
	case index == s.end.Index:
		return s.end, nil, nil
	case i >= 0:
		return l.items[i].st, nil, nil
	}
	return record.State{}, s, nil
}

// stateAfter returns the state after an entry. Owner, or any goroutine if the entry is applied.
func (l *Log) stateAfter(index uint64) (record.State, error) {
	st, s, err := l.stateInMemory(index)
	if s == nil {
		return st, err
	}
	sc, done, err := l.scanFrom(s, index)
	if err != nil {
		return record.State{}, err
	}
	defer done()
	for sc.State.Index < index {
		if _, _, err := sc.Next(); err != nil {
			return record.State{}, record.AsCorruption(s.path+logSuffix, sc.UnexpectedEnd(err))
		}
	}
	return sc.State, nil
}

// itemOf returns the place of an entry in memory, or -1. Owner, or with l.mu
// held.
func (l *Log) itemOf(index uint64) int {
	if len(l.items) == 0 || index < l.items[0].st.Index {
		return -1
	}
	if i := int(index - l.items[0].st.Index); i < len(l.items) {
		return i
	}
	return -1
}
