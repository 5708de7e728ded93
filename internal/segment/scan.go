package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/whippetmq/whippet/internal/vfs"
)

const (
	// readChunk is the most that is read from a file at once.
	readChunk = 1 << 20
	// headerChunk is read when only headers are wanted and records are small.
	headerChunk = 64 << 10
	// minReadAhead is read in addition to the bytes that are needed, so that the next header takes no read of its own.
	minReadAhead = 8 << 10
)

// breakError says that a file does not continue with a valid record.
type breakError struct {
	pos    int64
	index  uint64
	reason string
	// whole tells that the record is not merely cut short, as a write is that
	// was interrupted.
	whole bool
	// cause is the error of the read when the record is unreadable; nil when it was read.
	cause error
}

func (e *breakError) Unwrap() error { return e.cause }

// damage describes the break as the package reports it.
func (e *breakError) damage(file string) *DamageError {
	return &DamageError{File: file, Position: e.pos, Index: e.index, Reason: e.reason, Err: e.cause}
}

func (e *breakError) Error() string { return fmt.Sprintf("at byte %d: %s", e.pos, e.reason) }

// asDamage turns a break into the error that the package reports.
func asDamage(file string, err error) error {
	if err == nil {
		return nil
	}
	var b *breakError
	if errors.As(err, &b) {
		return b.damage(file)
	}
	return err
}

// scanner reads the records of a segment file one after the other and checks
// that each continues the one before.
type scanner struct {
	f   vfs.File
	end int64 // nothing at or behind it is read
	// st is the state before the next record. Its chain and term are only
	// known when chained is set; the first record sets them otherwise.
	st      state
	chained bool
	// lost tells that the offset of the next message is not known either.
	lost bool
	// headers reads no bodies: next returns the header's bytes only.
	headers bool
	// grow returns a buffer of at least need bytes for the next read. The
	// bytes of records that were returned stay in the old one, which the
	// caller owns. Nil reuses one buffer: bytes are valid until the next call.
	grow func(need int) []byte
	// expected is the position up to which the caller expects to need the records. It limits the read-ahead; 0 = no limit.
	expected int64

	buf  []byte
	base int64 // file position of buf[0]
	have int   // bytes in buf
	jump int64 // length of the last record
	lent bool  // a record in buf was returned, and grow promises that it stays
}

// headerScanner is for a look at a few headers.
func headerScanner(f vfs.File, end int64) *scanner {
	return &scanner{f: f, end: end, headers: true, buf: make([]byte, headerSize)}
}

// next returns the next record with its bytes (header and body, or the header
// alone). At the end it returns io.EOF, before an invalid record a
// *breakError; both leave st where it is.
func (s *scanner) next() (record, []byte, error) {
	r, err := s.peek()
	if err != nil {
		return r, nil, err
	}
	b, err := s.read(&r)
	return r, b, err
}

// peek is the first half of next: it returns the header of the next record and stays before it.
func (s *scanner) peek() (record, error) {
	if s.st.pos >= s.end {
		return record{}, io.EOF
	}
	b, err := s.need(controlHeaderSize)
	if err != nil {
		return record{}, err
	}
	if !isControl(b) && stamped(b) {
		if b, err = s.need(headerSize); err != nil {
			return record{}, err
		}
	}
	r, reason := parseRecord(b)
	r.pos = s.st.pos
	if reason == "" {
		reason = s.follows(&r)
	}
	if reason != "" {
		return r, s.broken(reason)
	}
	return r, nil
}

// read is the second half: it returns the bytes of the record that peek has returned, and moves past it.
func (s *scanner) read(r *record) ([]byte, error) {
	n := int64(headerSize)
	if !r.data() {
		n = controlHeaderSize
	}
	switch {
	case !s.headers:
		n = r.length
	case r.kind == KindPurge:
		n += 8
	case r.length > s.end-r.pos:
		return nil, s.short("record is truncated")
	}
	b, err := s.need(n)
	if err != nil {
		return nil, err
	}
	if r.kind == KindPurge {
		if r.bodyLength < 8 {
			return nil, s.broken("purge record without a generation")
		}
		r.generation = le.Uint64(b[controlHeaderSize:])
	}
	s.skip(r)
	s.lent = s.grow != nil
	return b, nil
}

// skip moves past the record that peek has returned. After a purge that was not read the generation is unknown.
func (s *scanner) skip(r *record) {
	s.st = s.st.after(r)
	s.chained, s.lost = true, s.lost && !r.data()
	s.jump = r.length
}

// follows tells why a record does not continue the state, or "".
func (s *scanner) follows(r *record) string {
	switch {
	case r.index != s.st.index+1:
		return fmt.Sprintf("record has index %d", r.index)
	case r.data() && !s.lost && r.offset != s.st.offset:
		return fmt.Sprintf("batch has base offset %d instead of %d", r.offset, s.st.offset)
	case r.data() && r.count == 0:
		return "batch without messages"
	case s.chained && r.before != s.st.chain:
		return "record does not continue the chain"
	case s.chained && r.term < s.st.term:
		return "term decreases"
	}
	return ""
}

// after is the state behind a record.
func (s state) after(r *record) state {
	s.index, s.term, s.chain, s.sealed = r.index, r.term, r.after, r.kind == KindSeal || r.endsImage
	s.pos += r.length
	switch {
	case r.data():
		s.offset = r.offset + uint64(r.count)
		s.ts = max(s.ts, r.ts)
	case r.kind == KindPurge:
		s.gen = r.generation
		fallthrough
	default:
		s.ctrl += r.length
	}
	return s
}

func (s *scanner) broken(reason string) error {
	return &breakError{pos: s.st.pos, index: s.st.index + 1, reason: reason, whole: true}
}

func (s *scanner) short(reason string) error {
	return &breakError{pos: s.st.pos, index: s.st.index + 1, reason: reason}
}

// corrupt is the break at a record with a valid header whose body is wrong.
func (r *record) corrupt(reason string) *breakError {
	return &breakError{pos: r.pos, index: r.index, reason: reason}
}

// unreadableAt is the break at a record that the disk fails to read.
func unreadableAt(before state, cause error) *breakError {
	return &breakError{pos: before.pos, index: before.index + 1, reason: "unreadable: " + cause.Error(), whole: true, cause: cause}
}

// need returns at least n bytes from the next record's start on.
func (s *scanner) need(n int64) ([]byte, error) {
	if n > s.end-s.st.pos {
		return nil, s.short("record is truncated")
	}
	at := s.st.pos - s.base
	if s.base+int64(s.have) < s.st.pos || at < 0 {
		if s.lent {
			s.buf, s.lent = s.grow(len(s.buf)), false
		}
		s.base, s.have, at = s.st.pos, 0, 0
	}
	if int64(s.have)-at >= n {
		return s.buf[at : at+n : at+n], nil
	}
	if int64(len(s.buf))-at < n {
		// The rest of the buffer goes to the start of the next one.
		next := s.buf
		if s.grow != nil || int64(len(s.buf)) < n {
			want := int64(headerChunk)
			if !s.headers {
				want = readChunk
			}
			want = max(n, min(want, s.end-s.st.pos))
			if s.grow != nil {
				next = s.grow(int(want))
			} else {
				next = make([]byte, want)
			}
		}
		if s.have > 0 {
			s.have = copy(next, s.buf[at:s.have])
		}
		s.buf, s.base, s.lent, at = next, s.st.pos, false, 0
	}
	for retried := false; int64(s.have)-at < n; {
		want := min(int64(len(s.buf)-s.have), s.end-s.base-int64(s.have), readChunk)
		if s.headers && s.jump > headerChunk/4 {
			want = min(want, max(n-int64(s.have), 2*headerSize))
		}
		if s.expected > 0 {
			want = min(want, max(s.expected, s.st.pos+n+minReadAhead)-s.base-int64(s.have))
		}
		if retried { // the bad sector may be in the read-ahead only
			want = min(want, n-(int64(s.have)-at))
		}
		got, err := s.f.ReadAt(s.buf[s.have:s.have+int(want)], s.base+int64(s.have))
		s.have += got
		switch {
		case err == nil, errors.Is(err, io.EOF) && got > 0:
		case errors.Is(err, io.EOF):
			return nil, s.short("file is shorter than expected")
		case !vfs.IsUnreadable(err):
			return nil, err
		case retried:
			return nil, unreadableAt(s.st, err)
		default:
			retried = true
		}
	}
	return s.buf[at : at+n : at+n], nil
}
