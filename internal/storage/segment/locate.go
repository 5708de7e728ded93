package segment

import (
	"errors"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// indexOf returns the sparse index of a segment, from memory, from its file, or
// made again from the log. It may be shorter than the segment. Its entries are
// never changed in place.
func (l *Log) indexOf(s *seg) (record.Index, error) {
	l.mu.RLock()
	active, entries, end := s == l.active(), s.entries, s.end
	partial := s.partialIndex
	l.mu.RUnlock()
	if active || entries != nil {
		return entries, nil
	}
	if partial != nil {
		return partial, nil
	}
	if entries, ok := l.o.Handles.index(s); ok {
		return entries, nil
	}
	idx, err := readIndex(l.fs, s.path+indexSuffix, s.key, s.start, end.Pos)
	if err != nil {
		return nil, err
	}
	entries = idx.Entries
	if len(entries) == 0 && end.Pos > record.SegmentHeaderSize {
		if entries, err = l.rebuildIndex(s, end); err != nil {
			return nil, err
		}
	}
	l.o.Handles.putIndex(s, entries)
	return entries, nil
}

// rebuildIndex makes the index of a sealed segment from its records and
// replaces the file.
func (l *Log) rebuildIndex(s *seg, end record.State) (record.Index, error) {
	l.mu.RLock()
	partial := s.partialIndex
	l.mu.RUnlock()
	if partial != nil {
		return partial, nil
	}
	hd, err := l.o.Handles.acquire(l.fs, s, false)
	if err != nil {
		return nil, err
	}
	defer l.o.Handles.release(hd)
	entries, err := record.BuildIndex(hd.f, s.start, end)
	if err != nil {
		return nil, err
	}
	// A hint: without the file it is made again another time.
	_ = writeIndex(l.fs, s.path+indexSuffix, s.key, s.start, entries, &end)
	return entries, nil
}

// scanFrom returns a header scanner that stands at or before the record of an
// index, as near as the sparse index allows. done ends its use. Owner, or a
// sealed segment or an applied entry.
func (l *Log) scanFrom(s *seg, index uint64) (sc *record.Scanner, done func(), err error) {
	entries, err := l.indexOf(s)
	if err != nil {
		return nil, nil, err
	}
	hd, err := l.o.Handles.acquire(l.fs, s, false)
	if err != nil {
		return nil, nil, err
	}
	l.mu.RLock()
	end := s.end.Pos
	l.mu.RUnlock()
	sc, release := record.BorrowHeaderScanner(hd.f, end)
	sc.SeekIndex(s.start, entries, entries.ByIndex(index-s.firstIndex()))
	return sc, func() {
		l.o.Handles.release(hd)
		release()
	}, nil
}

// anchorsOf returns the anchors of the part of a segment that is read from its file.
func (l *Log) anchorsOf(s *seg) (record.Anchors, error) {
	entries, err := l.indexOf(s)
	l.mu.RLock()
	defer l.mu.RUnlock()
	return record.Anchors{Start: s.start, Index: entries, End: l.fileEnd(s)}, err
}

// fileEnd is the state after the last record of a segment that is not in memory; those in memory may not be written yet. l.mu is held.
func (l *Log) fileEnd(s *seg) record.State {
	if len(l.items) > 0 {
		switch it := &l.items[0]; {
		case it.st.Index <= s.firstIndex():
			return s.start
		case it.s == s:
			before := &l.beforeItems
			return record.State{Index: it.st.Index - 1, Pos: it.pos(), Offset: before.offset, Chain: before.chain, Timestamp: before.timestamp}
		}
	}
	return s.end
}

// skipCorruption returns a scanner after the corruption that a reader meets on its way to something else. It is nil for other errors, and
// when the index may have sent the reader to a wrong position.
func (l *Log) skipCorruption(err error, s *seg, sc *record.Scanner, before record.State) *record.Scanner {
	if _, broken := errors.AsType[*record.ScanError](err); !broken || !sc.Chained {
		return nil
	}
	a, err := l.anchorsOf(s)
	if err != nil {
		return nil
	}
	next, _, _ := sc.Resume(before, a) // without one the caller reports the corruption
	return next
}
