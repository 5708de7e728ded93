package record

import (
	"errors"
	"io"
	"sort"
)

// This file finds the record at which a segment continues after a corrupt one.
//
// A valid header is not enough: a message may contain a segment file, whose records have valid checksums and chain to each other. A
// candidate is accepted only if it continues the chain of the corrupt header, or if the run of records that starts with it reaches an
// anchor. A run inside a payload ends with that payload and reaches none.

// Anchors are the record boundaries of a segment that are known without reading it.
type Anchors struct {
	Start State
	Index Index
	// End is the state after the last record. Its position is 0 if it is unknown, as in the newest segment during recovery.
	End State
}

// isIndexed reports whether the sparse index has an entry for a state.
func (a *Anchors) isIndexed(at State) bool {
	i := sort.Search(len(a.Index), func(i int) bool { return int64(a.Index[i].Pos) >= at.Pos })
	return i < len(a.Index) && int64(a.Index[i].Pos) == at.Pos && a.Start.Index+uint64(a.Index[i].Index) == at.Index
}

// followRun reads headers for as long as they chain, and reports whether they reach an anchor. last is the position of the last one.
func (a *Anchors) followRun(sc *Scanner) (anchored bool, last int64, err error) {
	for last = sc.State.Pos; !a.isIndexed(sc.State); {
		h, _, err := sc.Next()
		if errors.Is(err, io.EOF) {
			return a.End.Pos != 0 && sc.State.Chain == a.End.Chain, last, nil
		}
		if _, invalid := errors.AsType[*ScanError](err); invalid {
			return false, last, nil
		}
		if err != nil {
			return false, last, err
		}
		last = h.Pos
	}
	return true, last, nil
}

// Resume returns a scanner like s that stands at the first valid record after a corrupt one, and false if there is none. before is the
// state before the corrupt record, and must have a valid chain value.
func (s *Scanner) Resume(before State, a Anchors) (*Scanner, bool, error) {
	h, ok, err := s.findSuccessor(before, &a)
	if err != nil || !ok {
		return nil, false, err
	}
	return &Scanner{
		File: s.File, End: s.End, State: before.SkipTo(&h), Chained: true, OffsetUnknown: !h.IsData(), HeadersOnly: s.HeadersOnly, Grow: s.Grow,
	}, true, nil
}

func (s *Scanner) findSuccessor(before State, a *Anchors) (found Header, ok bool, err error) {
	end := s.End
	if a.End.Pos != 0 {
		end = a.End.Pos
	}
	corrupt, err := readCorruptHeader(s.File, before, end)
	if err != nil {
		return found, false, err
	}
	search, run := HeaderSearch{File: s.File, End: min(end, s.End)}, NewHeaderScanner(s.File, end)
	for from := corrupt.searchFrom; ; {
		h, more, err := search.Next(from)
		if err != nil || !more {
			return found, ok, err
		}
		if h.Index == before.Index+2 && corrupt.precedes(&h) {
			return h, true, nil
		}
		run.State, run.Chained, run.OffsetUnknown = before.SkipTo(&h), true, true
		anchored, last, err := a.followRun(run)
		switch {
		case err != nil:
			return found, false, err
		case anchored && h.Index > before.Index:
			return h, true, nil
		case a.End.Pos == 0 && mayFollow(before, &h):
			// The end of the file is no anchor, and may be torn. The last run that fits is the best that can be known.
			if found, ok = h, true; run.State.Pos == end {
				return found, true, nil
			}
		}
		from = last + 1 // the last record of a run in a payload may claim bytes beyond that payload
	}
}

// mayFollow reports whether the bytes between a state and a later record can hold the entries and messages between them.
func mayFollow(before State, h *Header) bool {
	gap := uint64(h.Pos - before.Pos)
	return h.Index > before.Index+1 && h.Index-before.Index-1 <= gap/ControlHeaderSize && h.Term >= before.Term &&
		(!h.IsData() || h.Offset >= before.Offset)
}

// corruptHeader is what can be salvaged from the header of a corrupt record.
type corruptHeader struct {
	// searchFrom is the first position at which the next record can start.
	searchFrom int64
	// stored and computed are the chain value after the record, from its field and from the rest of the header. Corruption of one field
	// leaves one of them right. Both are 0 if the header is unrecognizable.
	stored, computed uint64
}

// readCorruptHeader reads the header that follows a state.
func readCorruptHeader(f io.ReaderAt, before State, end int64) (corruptHeader, error) {
	c := corruptHeader{searchFrom: before.Pos + 1}
	var b [HeaderSize]byte
	if _, err := ReadZeroFilled(f, b[:], before.Pos); err != nil {
		return c, err
	}
	// The chain value before the record identifies the layout: unlike the markers of the two layouts, a client cannot choose it.
	for _, at := range [...]struct{ length, before, after int }{
		{offControlLength, offControlChainBefore, offControlChainAfter},
		{offBatchLength, offChainBefore, offChainAfter},
	} {
		length := int64(le.Uint64(b[at.length:]))
		if length == 0 || le.Uint64(b[at.before:]) != before.Chain {
			continue
		}
		c.stored, c.computed = le.Uint64(b[at.after:]), chainHash(before.Chain, b[:at.after])
		if length > 0 && length <= MaxSize && (c.stored == c.computed || before.Pos+length == end) {
			c.searchFrom = before.Pos + length
		}
		break
	}
	return c, nil
}

// precedes reports whether a record continues the chain of the corrupt one.
func (c *corruptHeader) precedes(h *Header) bool {
	return h.ChainBefore != 0 && (h.ChainBefore == c.stored || h.ChainBefore == c.computed)
}

// HasRecordAfter reports whether a segment may have a later record after the invalid one that follows a state. In doubt it says yes,
// because recovery truncates the segment otherwise. If it finds none, unreadable is the error of any page that could hide one.
func HasRecordAfter(f io.ReaderAt, before State, end int64) (found bool, unreadable, err error) {
	corrupt, err := readCorruptHeader(f, before, end)
	if err != nil {
		return false, nil, err
	}
	search := HeaderSearch{File: f, End: end}
	for from := corrupt.searchFrom; ; {
		h, ok, err := search.Next(from)
		if err != nil || !ok {
			return false, search.Unreadable, err
		}
		if h.Index > before.Index {
			return true, nil, nil
		}
		from = h.Pos + 1
	}
}

// HeaderSearch looks for valid record headers at any position before End, whether or not they belong to the segment's log.
type HeaderSearch struct {
	File io.ReaderAt
	End  int64
	// Unreadable is the error of a page that the search has had to skip.
	Unreadable error

	buf    []byte
	bufPos int64 // the position of buf[0] in the file
}

// Next returns the first header at or after a position. Positions must not decrease from call to call.
func (s *HeaderSearch) Next(from int64) (Header, bool, error) {
	for ; from+ControlHeaderSize <= s.End; from++ {
		if loaded := s.bufPos + int64(len(s.buf)); from+HeaderSize > loaded && loaded < s.End {
			if s.buf == nil {
				s.buf = make([]byte, headerReadSize)
			}
			s.bufPos, s.buf = from, s.buf[:min(headerReadSize, s.End-from)]
			if unreadable, err := ReadZeroFilled(s.File, s.buf, from); err != nil {
				return Header{}, false, err
			} else if unreadable != nil {
				s.Unreadable = unreadable
			}
		}
		if b := s.buf[from-s.bufPos:]; hasControlMarker(b) || IsStamped(b) {
			if h, reason := ParseHeader(b); reason == "" {
				h.Pos = from
				return h, true, nil
			}
		}
	}
	return Header{}, false, nil
}
