package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// Entries returns entries from lo on, up to hi-1: at least one, and else no more
// than maxBytes of data or than one place (memory, one file) has. Their Data is what was appended and must not be changed.
// Corruption is a *record.CorruptionError. Owner.
func (l *Log) Entries(lo, hi uint64, maxBytes int) ([]record.Entry, error) {
	if err := l.Err(); err != nil {
		return nil, err
	}
	switch {
	case lo < l.segs[0].firstIndex():
		return nil, ErrTrimmed
	case hi > l.active().end.Index+1 || lo > hi:
		return nil, ErrOutOfRange
	case lo == hi:
		return nil, nil
	}
	l.noteRead()
	// The cache may evict for another log's sake at any time.
	l.mu.RLock()
	items := l.items
	if i := l.itemOf(lo); i >= 0 {
		items = append([]item(nil), items[i:min(len(items), i+int(hi-lo))]...)
		for i := range items {
			if m := items[i].mem; m != nil {
				m.Retain() // nobody says when the caller is done with it
			}
		}
		l.mu.RUnlock()
		return entriesOf(items, maxBytes), nil
	}
	if len(items) > 0 {
		hi = min(hi, items[0].st.Index)
	}
	l.mu.RUnlock()
	l.o.Cache.entryMisses.Add(1)
	return l.readEntries(lo, hi, maxBytes)
}

func entriesOf(items []item, maxBytes int) []record.Entry {
	n, size := 0, 0
	for n < len(items) {
		size += len(items[n].data)
		if n > 0 && size > maxBytes {
			break
		}
		n++
	}
	out := make([]record.Entry, n)
	for i := range out {
		it := &items[i]
		out[i] = record.Entry{Index: it.st.Index, Term: it.st.Term, Data: it.data}
	}
	return out
}

// readEntries reads entries that are not in memory, of one segment.
func (l *Log) readEntries(lo, hi uint64, maxBytes int) ([]record.Entry, error) {
	s := l.segs[l.segmentOf(lo)]
	hi = min(hi, s.end.Index+1)
	sc, done, err := l.scanFrom(s, lo)
	if err != nil {
		return nil, s.openError(err)
	}
	defer done()
	if sc, err = l.skipTo(s, sc, lo); err != nil {
		return nil, err
	}
	// From here on everything is kept: fresh memory, at most a chunk at once.
	budget := min(int64(maxBytes), sc.End-sc.State.Pos)
	sc = &record.Scanner{File: sc.File, State: sc.State, Chained: sc.Chained, OffsetUnknown: sc.OffsetUnknown, End: sc.End,
		Grow: func(need int) []byte {
			return make([]byte, max(int64(need), min(budget+record.HeaderSize, record.MaxReadSize)))
		}}
	// The first read needs not be a whole chunk when little is asked for.
	first := min(max(budget+record.HeaderSize, record.HeaderSize), record.MaxReadSize, sc.End-sc.State.Pos)
	sc.Buf = make([]byte, first)
	var out []record.Entry
	var scratch []byte
	size := 0
	for sc.State.Index+1 < hi {
		r, b, err := sc.Next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = sc.UnexpectedEnd(err)
			}
			err = record.AsCorruption(s.path+logSuffix, err)
		} else if reason := record.VerifyBody(b, &r, &scratch); reason != "" {
			err = &record.CorruptionError{File: s.path + logSuffix, Position: r.Pos, Index: r.Index, Reason: reason}
		}
		if err != nil {
			if len(out) > 0 {
				return out, nil // the next call reports it
			}
			return nil, fmt.Errorf("read entry %d: %w", sc.State.Index+1, err)
		}
		data := record.EntryData(b, &r)
		if size += len(data); len(out) > 0 && size > maxBytes {
			break
		}
		budget -= r.Length
		budget = max(budget, 0)
		out = append(out, record.Entry{Index: r.Index, Term: r.Term, Data: data})
	}
	return out, nil
}

// skipTo returns a scanner that stands before the record of an index. It passes over corrupt records before that one.
func (l *Log) skipTo(s *seg, sc *record.Scanner, index uint64) (*record.Scanner, error) {
	for sc.State.Index+1 < index {
		before := sc.State
		if _, _, err := sc.Next(); err != nil {
			if next := l.skipCorruption(err, s, sc, before); next != nil && next.State.Index < index {
				sc = next
				continue
			}
			return nil, record.AsCorruption(s.path+logSuffix, sc.UnexpectedEnd(err))
		}
	}
	return sc, nil
}
