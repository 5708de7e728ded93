package store

import (
	"cmp"
	"slices"
)

const (
	// timeSpanBytes is how much of a log one entry of a time index covers at first, and how much is read at a time.
	timeSpanBytes = 1 << 20
	// maxTimeSpans bounds an index at 128 KiB. Beyond it neighbouring spans are merged.
	maxTimeSpans = 4096
)

// timeSpan is a range of offsets.
type timeSpan struct {
	first, end uint64
	newest     int64 // no record in the range has a higher timestamp; -1 = none has one
	bytes      int
}

// timeReader passes the records from an offset on to visit, until it has read about timeSpanBytes. It returns where to continue.
type timeReader func(from uint64, visit func(ListedOffset)) (next uint64, bytes int, err error)

// timeIndex finds records by the timestamps that their producers gave them, which have no order. It is built from the log, as far as
// searches have needed it, and stays valid when records are deleted. It is not safe for concurrent use.
type timeIndex struct {
	spans  []timeSpan
	merges int // each doubles the size of a span
}

// timeSearch is one use of an index on the offsets from start to end.
type timeSearch struct {
	*timeIndex
	start, end uint64
	read       timeReader
}

func (x *timeIndex) search(start, end uint64, read timeReader) timeSearch {
	x.spans = slices.DeleteFunc(x.spans, func(s timeSpan) bool { return s.end <= start })
	return timeSearch{x, start, end, read}
}

// first returns the first record with a timestamp of at least t.
func (s timeSearch) first(t int64) (found ListedOffset, err error) {
	found = noOffset()
	match := func(r ListedOffset) {
		if found.Offset < 0 && r.Timestamp >= t {
			found = r
		}
	}
	done := func() bool { return found.Offset >= 0 }
	for _, span := range s.spans {
		if span.newest >= t && err == nil {
			err = s.scan(span, match, done)
		}
	}
	if err == nil {
		err = s.extend(match, done)
	}
	return found, err
}

// newest returns the first record with the highest timestamp.
func (s timeSearch) newest() (ListedOffset, error) {
	never := func() bool { return false }
	if err := s.extend(func(ListedOffset) {}, never); err != nil || len(s.spans) == 0 {
		return noOffset(), err
	}
	for { // until the best span still has the record that made it the best
		best := slices.MaxFunc(s.spans, func(a, b timeSpan) int { return cmp.Compare(a.newest, b.newest) })
		found := noOffset()
		err := s.scan(best, func(r ListedOffset) {
			if r.Timestamp > found.Timestamp {
				found = r
			}
		}, func() bool { return found.Timestamp >= best.newest })
		if err != nil || found.Timestamp >= best.newest {
			return found, err
		}
		s.spans[slices.Index(s.spans, best)].newest = found.Timestamp
	}
}

// scan visits the records of a span until done returns true.
func (s timeSearch) scan(span timeSpan, visit func(ListedOffset), done func() bool) (err error) {
	for from := max(span.first, s.start); from < span.end && !done() && err == nil; {
		from, _, err = s.read(from, func(r ListedOffset) {
			if uint64(r.Offset) < span.end {
				visit(r)
			}
		})
	}
	return err
}

// extend indexes and visits further records until done returns true. What it has indexed stays after an error.
func (s timeSearch) extend(visit func(ListedOffset), done func() bool) (err error) {
	from := s.start
	if len(s.spans) > 0 {
		from = s.spans[len(s.spans)-1].end
	}
	for from < s.end && !done() {
		span := timeSpan{first: from, newest: -1}
		if span.end, span.bytes, err = s.read(from, func(r ListedOffset) {
			span.newest = max(span.newest, r.Timestamp)
			visit(r)
		}); err != nil {
			return err
		}
		s.add(span)
		from = span.end
	}
	return nil
}

func (x *timeIndex) add(span timeSpan) {
	if n := len(x.spans); n > 0 && x.spans[n-1].bytes+span.bytes <= timeSpanBytes<<x.merges {
		x.spans[n-1] = x.spans[n-1].join(span)
		return
	}
	if len(x.spans) == maxTimeSpans {
		for i := range maxTimeSpans / 2 {
			x.spans[i] = x.spans[2*i].join(x.spans[2*i+1])
		}
		x.spans, x.merges = x.spans[:maxTimeSpans/2], x.merges+1
	}
	x.spans = append(x.spans, span)
}

func (s timeSpan) join(next timeSpan) timeSpan {
	return timeSpan{s.first, next.end, max(s.newest, next.newest), s.bytes + next.bytes}
}

func noOffset() ListedOffset { return ListedOffset{-1, -1, -1} }
