package record

import (
	"errors"
	"fmt"
	"io"
	"sync"
)

const (
	// MaxReadSize is the most that a Scanner asks of its file in one call.
	MaxReadSize = 1 << 20
	// ReadStep is the most that it reads ahead in one call, so that records are still in the processor's cache when they are verified.
	ReadStep = 128 << 10
	// headerReadSize is read at a time when only headers are wanted and records are small.
	headerReadSize = 64 << 10
	// minReadAhead is read in addition to the bytes that are needed, so that the next header takes no read of its own.
	minReadAhead = 8 << 10
)

// Scanner reads the records of one segment in order. It verifies each header, and that it continues the previous record in index, offset,
// term and chain value. It does not verify bodies.
//
// File, End and State must be set. The caller may change State between calls to move the scanner, and then sets Chained to match.
type Scanner struct {
	File io.ReaderAt
	// End is the position at which the scan ends. Nothing from there on is read, so a writer may be appending there.
	End int64
	// State is the state before the next record. An error leaves it unchanged.
	State State
	// Chained means that State has a valid term and chain value, which a state from an index does not. The first record supplies them
	// then. Until it has, an error may mean that the index is wrong, and proves no corruption.
	Chained bool
	// OffsetUnknown means that corrupt records were skipped, and no data record has stated the offset since.
	OffsetUnknown bool
	// HeadersOnly skips bodies: Next and Read return the bytes of the header.
	HeadersOnly bool
	// Grow returns a new buffer of at least n bytes. If it is set, the scanner never overwrites a record that it has returned, and the
	// caller owns all buffers. If it is nil, one buffer is reused, and a record is valid until the next call.
	Grow func(n int) []byte
	// ReadAheadEnd is the position up to which the caller expects to need records. It limits the read-ahead; 0 = no limit.
	ReadAheadEnd int64
	// Buf is the current buffer. The caller may supply the first one.
	Buf []byte

	bufPos     int64 // the position of Buf[0] in the file
	filled     int   // valid bytes in Buf
	lastLength int64 // of the previous record, which predicts whether reading ahead will reach the next header
	bufLent    bool  // Grow is set, and a record in Buf has been returned
}

// NewHeaderScanner returns a scanner for a few headers, which reads nothing ahead. The caller sets its State.
func NewHeaderScanner(f io.ReaderAt, end int64) *Scanner {
	return &Scanner{File: f, End: end, HeadersOnly: true, Buf: make([]byte, HeaderSize)}
}

var headerBuffers = sync.Pool{New: func() any { return new([headerReadSize]byte) }}

// BorrowHeaderScanner returns a scanner for many headers, whose buffer is pooled until release is called. The caller sets its State.
func BorrowHeaderScanner(f io.ReaderAt, end int64) (s *Scanner, release func()) {
	buf := headerBuffers.Get().(*[headerReadSize]byte)
	return &Scanner{File: f, End: end, HeadersOnly: true, Buf: buf[:]}, func() { headerBuffers.Put(buf) }
}

// Next is Peek followed by Read.
func (s *Scanner) Next() (Header, []byte, error) {
	h, err := s.Peek()
	if err != nil {
		return h, nil, err
	}
	b, err := s.Read(&h)
	return h, b, err
}

// Peek returns the header of the next record and stays before it. The error is io.EOF at End, a *ScanError if the header is invalid or
// unreadable, and otherwise that of the file.
func (s *Scanner) Peek() (Header, error) {
	if s.State.Pos >= s.End {
		return Header{}, io.EOF
	}
	b, err := s.fill(ControlHeaderSize)
	if err != nil {
		return Header{}, err
	}
	if !hasControlMarker(b) && IsStamped(b) {
		if b, err = s.fill(HeaderSize); err != nil {
			return Header{}, err
		}
	}
	h, reason := ParseHeader(b)
	h.Pos = s.State.Pos
	if reason == "" {
		reason = s.checkContinuity(&h)
	}
	if reason != "" {
		return h, s.invalid(reason)
	}
	return h, nil
}

// Read returns the bytes of the record that Peek has returned, and moves past it.
func (s *Scanner) Read(h *Header) ([]byte, error) {
	n := int64(HeaderSize)
	if !h.IsData() {
		n = ControlHeaderSize
	}
	switch {
	case !s.HeadersOnly:
		n = h.Length
	case h.Kind == KindPurge:
		n += 8 // the generation is part of the state
	case h.Length > s.End-h.Pos:
		return nil, s.truncated(reasonTruncated)
	}
	b, err := s.fill(n)
	if err != nil {
		return nil, err
	}
	if h.Kind == KindPurge {
		if h.BodyLength < 8 {
			return nil, s.invalid("purge record without a generation")
		}
		h.Generation = le.Uint64(b[ControlHeaderSize:])
	}
	s.Skip(h)
	s.bufLent = s.Grow != nil
	return b, nil
}

// Skip moves past the record that Peek has returned, without reading its body. After a skipped purge, State.Generation is invalid.
func (s *Scanner) Skip(h *Header) {
	s.State = s.State.After(h)
	s.Chained, s.OffsetUnknown = true, s.OffsetUnknown && !h.IsData()
	s.lastLength = h.Length
}

// BufferIndex returns where in Buf the record begins that Peek or Read has just returned.
func (s *Scanner) BufferIndex(h *Header) int { return int(h.Pos - s.bufPos) }

// SeekIndex moves to the last of index[:i+1] at which a valid header is found, or else to the start of the segment. Corruption can only be
// skipped from a valid record (see Resume), so a scan must not begin at a corrupt one.
func (s *Scanner) SeekIndex(start State, index Index, i int) {
	for ; i > 0; i-- {
		if s.Probe(index[i].State(start)) {
			return
		}
	}
	s.State, s.Chained = start, true
}

// Probe moves to a state from an index, and reports whether a valid record begins there.
func (s *Scanner) Probe(at State) bool {
	s.State, s.Chained = at, false
	_, _, err := s.Next()
	s.State, s.Chained, s.lastLength = at, false, 0
	return err == nil
}

// UnexpectedEnd turns io.EOF into a *ScanError, for a caller that knows of further records.
func (s *Scanner) UnexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return s.invalid("log ends before its last record")
	}
	return err
}

// checkContinuity returns the reason why a record does not continue State, or "".
func (s *Scanner) checkContinuity(h *Header) string {
	switch {
	case h.Index != s.State.Index+1:
		return fmt.Sprintf("record has index %d", h.Index)
	case h.IsData() && !s.OffsetUnknown && h.Offset != s.State.Offset:
		return fmt.Sprintf("batch has base offset %d instead of %d", h.Offset, s.State.Offset)
	case h.IsData() && h.Count == 0:
		return "batch without messages"
	case s.Chained && h.ChainBefore != s.State.Chain:
		return "record does not continue the chain"
	case s.Chained && h.Term < s.State.Term:
		return "term decreases"
	}
	return ""
}

func (s *Scanner) invalid(reason string) error {
	return &ScanError{Pos: s.State.Pos, Index: s.State.Index + 1, Reason: reason, Complete: true}
}

func (s *Scanner) truncated(reason string) error {
	return &ScanError{Pos: s.State.Pos, Index: s.State.Index + 1, Reason: reason}
}

// fill returns the first n bytes of the next record, and reads those that Buf lacks.
func (s *Scanner) fill(n int64) ([]byte, error) {
	if n > s.End-s.State.Pos {
		return nil, s.truncated(reasonTruncated)
	}
	at := s.State.Pos - s.bufPos
	if at < 0 || at > int64(s.filled) {
		// The scanner has left the buffered range, for instance by skipping a large record.
		// The unused rest of a lent buffer serves first, so that the memory is proportional to the bytes that are read.
		if s.bufLent {
			s.Buf, s.bufLent = s.Buf[s.filled:], false
		}
		s.bufPos, s.filled, at = s.State.Pos, 0, 0
	}
	if int64(s.filled)-at >= n {
		return s.Buf[at : at+n : at+n], nil
	}
	if int64(len(s.Buf))-at < n {
		s.moveToFront(at, n)
		at = 0
	}
	for retried := false; int64(s.filled)-at < n; {
		want := min(int64(len(s.Buf)-s.filled), s.End-s.bufPos-int64(s.filled), MaxReadSize, max(ReadStep, n+minReadAhead))
		if s.HeadersOnly && s.lastLength > headerReadSize/4 {
			want = min(want, max(n-int64(s.filled), 2*HeaderSize))
		}
		if s.ReadAheadEnd > 0 {
			want = min(want, max(s.ReadAheadEnd, s.State.Pos+n+minReadAhead)-s.bufPos-int64(s.filled))
		}
		if retried { // the bad sector may be in the read-ahead only
			want = min(want, n-(int64(s.filled)-at))
		}
		got, err := s.File.ReadAt(s.Buf[s.filled:s.filled+int(want)], s.bufPos+int64(s.filled))
		s.filled += got
		switch {
		case err == nil, errors.Is(err, io.EOF) && got > 0:
		case errors.Is(err, io.EOF):
			return nil, s.truncated("file is shorter than expected")
		case !errors.Is(err, ErrUnreadable):
			return nil, err
		case retried:
			return nil, unreadableAt(s.State.Pos, s.State.Index+1, err)
		default:
			retried = true
		}
	}
	return s.Buf[at : at+n : at+n], nil
}

// moveToFront moves the bytes from Buf[at] on to the front of a buffer that can hold at least n.
func (s *Scanner) moveToFront(at, n int64) {
	next := s.Buf
	if s.bufLent || int64(len(s.Buf)) < n || s.Grow != nil && len(s.Buf) < ReadStep {
		size := int64(MaxReadSize)
		if s.HeadersOnly {
			size = headerReadSize
		}
		if size = max(n, min(size, s.End-s.State.Pos)); s.Grow != nil {
			next = s.Grow(int(size))
		} else {
			next = make([]byte, size)
		}
	}
	if s.filled > 0 {
		s.filled = copy(next, s.Buf[at:s.filled])
	}
	s.Buf, s.bufPos, s.bufLent = next, s.State.Pos, false
}
