package segment

import (
	"context"
	"errors"
	"io"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Remains are the intact records in the directory of a log, which need not be one that Open accepts.
type Remains struct {
	// Start and End are the states before the first entry and after the last. End.Index is 0 if there is no log.
	Start, End record.State
	// TailLost means that the files have had entries after the last intact one.
	TailLost bool
	// EndsIntact means that the last entry is intact. TailLost is still set if no message follows a hole, which may have had the last ones.
	EndsIntact bool
	// SkippedEntries were in the holes that SkipHoles has left out.
	SkippedEntries uint64

	dir       Dir
	group     uint64
	covered   record.State
	parts     []*part
	firstTime uint64 // of the oldest batch
}

// Hole is a range of corrupt or missing entries, and the offsets that they had.
type Hole struct {
	Index, Entries                 uint64 // the first one, and their number
	Generation, Offset, NextOffset uint64

	term   uint64 // of its last entry
	purged uint64 // the generation that its last entry began, or 0
}

// part is a segment of the remains.
type part struct {
	file   *found // nil = it is missing
	spans  []span
	intact bool         // the file can be reused as it is
	end    record.State // of an intact file
}

// span is a hole, or else the intact records from a state up to a position.
type span struct {
	hole *Hole
	from record.State
	to   int64
}

// Holes returns the lost ranges in ascending order.
func (r *Remains) Holes() (holes []Hole) {
	for _, p := range r.parts {
		for _, s := range p.spans {
			if s.hole != nil {
				holes = append(holes, *s.hole)
			}
		}
	}
	return holes
}

// SkipHoles makes the remains start after their holes, as far as the messages before an offset exist elsewhere, and the checkpoint covers
// their entries.
func (r *Remains) SkipHoles(generation, offset uint64) {
	lost := uint64(0)
	for i, all := 0, r.parts; i < len(all); i++ {
		if f := all[i].file; lost > 0 && f != nil && f.reason == "" {
			if f.start.Generation != generation || f.start.Offset > offset || f.start.Index > r.covered.Index {
				return
			}
			r.Start, r.parts, r.SkippedEntries, lost = f.start, all[i:], r.SkippedEntries+lost, 0
		}
		for _, s := range all[i].spans {
			if s.hole != nil {
				lost += s.hole.Entries
			}
		}
	}
}

// NoRemains returns those of a log without files that ends at a state.
func NoRemains(fs vfs.FS, group uint64, end record.State) *Remains {
	return &Remains{Start: end, End: end, dir: Dir{fs: fs}, group: group, covered: end}
}

// errDiscontinued ends a survey at a record that cannot follow the earlier ones, such as one that a power loss has brought back.
var errDiscontinued = errors.New("the log does not continue")

// survey is one run of Survey. End is its position.
type survey struct {
	*Remains

	unsized *Hole // the first hole since a record or header last stated the offset
	whole   bool  // the previous file was read to its end
	scratch []byte
}

// Survey reads and verifies every record, and changes nothing. covered is the state at the newest checkpoint, or zero: the remains reach
// at least that far. A log may be running meanwhile.
func (d Dir) Survey(ctx context.Context, group uint64, covered record.State) (*Remains, error) {
	files, err := d.segments()
	if err != nil {
		return nil, err
	}
	s := survey{Remains: &Remains{dir: d, group: group, covered: covered}}
	for _, f := range files {
		if err := f.readHeader(d.fs, group); err != nil {
			return nil, err
		}
	}
	for i, f := range files {
		var end record.State
		if i+1 < len(files) && files[i+1].reason == "" {
			end = record.State{Pos: f.size, Chain: files[i+1].start.Chain}
		}
		if err := s.readFile(ctx, f, end); errors.Is(err, errDiscontinued) {
			s.TailLost = true
			break
		} else if err != nil {
			return nil, err
		}
	}
	if s.End.Index < covered.Index {
		s.TailLost = true
		if len(s.parts) == 0 || s.End.Generation != covered.Generation || s.skipTo(covered) != nil {
			s.Start, s.End, s.parts = covered, covered, nil
		}
	}
	s.EndsIntact, s.TailLost = !s.TailLost, s.TailLost || s.unsized != nil
	return s.Remains, nil
}

// readFile adds a segment. end is its anchor, if the next segment supplies one.
func (s *survey) readFile(ctx context.Context, f *found, end record.State) error {
	file, done, err := f.open(s.dir.fs)
	if err != nil {
		return err
	}
	defer done()
	known := record.Anchors{Start: f.start, End: end}
	sc := &record.Scanner{File: file, State: f.start, Chained: true, End: f.size}
	if f.reason == "" {
		idx, _ := readIndex(s.dir.fs, f.path+indexSuffix, f.key, f.start, f.size) // only a hint
		known.Index = idx.Entries
	} else if sc, err = s.findStart(f, sc, &known); sc == nil {
		s.TailLost = true // unless another segment follows
		return err
	}
	if err := s.beginSegment(f, known.Start); err != nil {
		return err
	}
	intact, p := f.reason == "", s.parts[len(s.parts)-1]
	for s.whole = false; ctx.Err() == nil; {
		before := sc.State
		h, b, err := sc.Next()
		switch _, corrupt := errors.AsType[*record.ScanError](err); {
		case errors.Is(err, io.EOF):
			s.whole, p.intact, p.end = !s.TailLost, intact, sc.State
			return nil
		case corrupt:
			intact, s.TailLost = false, true
			if sc, _, err = sc.Resume(before, known); sc == nil {
				return err
			}
		case err != nil:
		case record.VerifyBody(b, &h, &s.scratch) != "":
			intact, s.TailLost = false, true
		default:
			intact = intact && !s.dropsEntry(&h)
			err = s.addRecord(&h, before, sc.State)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// dropsEntry reports whether an intact entry is left out: a configuration would replace that of the checkpoint.
func (r *Remains) dropsEntry(h *record.Header) bool {
	return h.Kind == record.KindConfChange && h.Index > r.covered.Index
}

// findStart derives the start of a segment with a corrupt header from its name and its first intact record, at which the returned
// scanner stands. That is nil if there is none.
func (s *survey) findStart(f *found, sc *record.Scanner, known *record.Anchors) (*record.Scanner, error) {
	if !f.broken && f.readErr == nil {
		return nil, nil // it belongs to another log
	}
	before := s.End
	before.Pos, before.Offset, before.Generation = record.SegmentHeaderSize, f.offset, f.gen
	search := record.HeaderSearch{File: sc.File, End: min(f.size, record.SegmentHeaderSize+record.HeaderSize)}
	first, ok, err := search.Next(record.SegmentHeaderSize)
	if err != nil {
		return nil, err
	}
	if ok && first.Pos == record.SegmentHeaderSize {
		sc.State = before.SkipTo(&first)
		before.Index, before.Chain = sc.State.Index, sc.State.Chain
	} else if sc, _, err = sc.Resume(before, *known); sc == nil {
		return nil, err
	} else if len(s.parts) == 0 && f.offset > 0 || s.End.Offset != f.offset {
		before.Index = max(before.Index, sc.State.Index-1) // at least one entry of this segment is lost
	}
	if before.Index > 0 {
		before.Term = max(before.Term, 1)
	}
	known.Start = before
	return sc, nil
}

// beginSegment accounts for whatever is missing before a segment.
func (s *survey) beginSegment(f *found, start record.State) error {
	purged := start.Generation != s.End.Generation
	switch {
	case len(s.parts) == 0, purged && (start.Offset != 0 || start.Index <= s.End.Index):
		s.Start, s.End, s.parts, s.unsized = start, start, nil, nil
	case start.Index == s.End.Index && start.Chain != s.End.Chain:
		return errDiscontinued
	case start.Index > s.End.Index && s.whole:
		s.parts = append(s.parts, new(part))
	}
	if err := s.skipTo(start); err != nil {
		return err
	}
	if start.Generation != s.End.Generation {
		spans := s.parts[len(s.parts)-1].spans
		spans[len(spans)-1].hole.purged = start.Generation
		s.End.Generation, s.End.Offset = start.Generation, 0
	}
	if err := s.reachOffset(start.Offset); err != nil {
		return err
	}
	s.parts, s.TailLost, s.End.Chain = append(s.parts, &part{file: f}), false, start.Chain
	return nil
}

func (s *survey) addRecord(h *record.Header, before, after record.State) error {
	err := s.skipTo(record.State{Index: h.Index - 1, Term: h.Term})
	if err == nil && h.IsData() {
		err = s.reachOffset(h.Offset)
	}
	if err != nil {
		return err
	}
	p := s.parts[len(s.parts)-1]
	if n := len(p.spans); n == 0 || p.spans[n-1].to != before.Pos {
		p.spans = append(p.spans, span{from: before})
	}
	p.spans[len(p.spans)-1].to = after.Pos
	if s.End, s.TailLost = s.End.After(h), false; h.Kind == record.KindPurge {
		s.End.Offset, s.unsized = 0, nil
	}
	if s.firstTime == 0 {
		s.firstTime = h.Timestamp
	}
	return s.matchCheckpoint()
}

// skipTo adds a hole up to the index of a state, if there is one. It is split at the checkpoint, which knows the offset there.
func (s *survey) skipTo(to record.State) error {
	if to.Index < s.End.Index || to.Term < s.End.Term {
		return errDiscontinued
	}
	for _, at := range [...]record.State{s.covered, to} {
		if at.Index <= s.End.Index || at.Index > to.Index {
			continue
		}
		hole := &Hole{Entries: at.Index - s.End.Index, Generation: s.End.Generation, Offset: s.End.Offset, NextOffset: s.End.Offset}
		hole.Index, hole.term = s.End.Index+1, max(at.Term, s.End.Term, 1)
		p := s.parts[len(s.parts)-1]
		p.spans, p.intact, s.End.Index, s.End.Term = append(p.spans, span{hole: hole}), false, at.Index, hole.term
		if s.unsized == nil {
			s.unsized = hole
		}
		if err := s.matchCheckpoint(); err != nil {
			return err
		}
	}
	return nil
}

func (s *survey) matchCheckpoint() error {
	if s.End.Index != s.covered.Index || s.End.Generation != s.covered.Generation {
		return nil
	}
	return s.reachOffset(s.covered.Offset)
}

// reachOffset attributes the offsets up to a known one to the hole before it.
func (s *survey) reachOffset(offset uint64) error {
	switch {
	case offset == s.End.Offset:
	case offset < s.End.Offset || s.unsized == nil || offset-s.End.Offset > s.unsized.Entries*record.MaxGap:
		return errDiscontinued
	default:
		s.unsized.NextOffset, s.End.Offset = offset, offset
	}
	s.unsized = nil
	return nil
}

// HasSegments reports whether the directory has a segment file, or cannot be listed.
func (d Dir) HasSegments() bool {
	files, err := d.segments()
	return len(files) > 0 || err != nil
}

// SegmentAt returns the path of the last file that begins at an offset, or "".
func (d Dir) SegmentAt(generation, offset uint64) (path string, err error) {
	files, err := d.segments()
	for _, f := range files {
		if f.gen == generation && f.offset == offset {
			path = f.path + logSuffix
		}
	}
	return path, err
}

// SegmentFrom returns the path of the file whose intact header names a first index, or "".
func (d Dir) SegmentFrom(group, generation, index uint64) (path string, err error) {
	files, err := d.segments()
	for _, f := range files {
		if f.gen == generation && f.readHeader(d.fs, group) == nil && f.reason == "" && f.start.Index+1 == index {
			return f.path + logSuffix, nil
		}
	}
	return "", err
}

// DeleteBefore deletes the segments that certainly end before a position. The directory must not be that of an open log.
func (d Dir) DeleteBefore(generation, offset uint64) (deleted int, err error) {
	files, err := d.segments()
	for i, f := range files {
		endsBefore := i+1 < len(files) && files[i+1].gen == generation && files[i+1].offset <= offset && f.offset < offset
		if f.gen >= generation && !endsBefore {
			break
		}
		for _, suffix := range [...]string{indexSuffix, logSuffix} {
			if err := d.fs.Remove(f.path + suffix); err != nil && !vfs.IsNotExist(err) {
				return deleted, err
			}
		}
		deleted++
	}
	return deleted, err
}
