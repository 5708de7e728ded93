package segment

import (
	"fmt"
	"io"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// ScrubResult is what Scrub has found in one segment.
type ScrubResult struct {
	Corrupt      []CorruptRange
	IndexRebuilt bool // its index file was corrupt or missing, and has been replaced
}

// Scrub is like Inspect, but verifies what the device has: it bypasses the page cache, includes the entries of the tail cache that are
// written, and reports a missing file. It loads nothing into any cache, and does not keep the segment from being deleted. pace is called
// after each read with its length, and ends the work with its error. Any goroutine.
func (l *Log) Scrub(file string, pace func(bytes int) error) (ScrubResult, error) {
	l.mu.RLock()
	s, cuts := l.segmentNamed(file), l.cuts
	if s == nil || !s.created || l.closed {
		l.mu.RUnlock()
		return ScrubResult{}, l.unchanged(cuts)
	}
	in := inspection{log: l, cuts: cuts, file: file, Anchors: record.Anchors{Start: s.start, Index: s.entries, End: l.writtenEnd(s)}}
	source, indexInFile := s.source, s != l.active() && s.entries == nil
	final := l.final(s)
	l.mu.RUnlock()

	var result ScrubResult
	var err error
	indexIntact := true
	if indexInFile {
		in.Index, indexIntact, err = l.scrubIndex(s, in.End)
	}
	if err == nil {
		result.Corrupt, err = in.runUncached(final, func(n int) error { return source.unlessGone(pace(n)) })
	}
	if l.reaped(s) {
		return ScrubResult{}, nil
	}
	if err := l.unchanged(cuts); err != nil {
		return ScrubResult{}, err
	}
	if err == nil && len(result.Corrupt) == 0 && !indexIntact && final && !l.o.AwaitsRepair {
		// The index is a hint, so a failure to replace it is no damage.
		if _, err := l.rebuildIndex(s, in.End); err == nil {
			l.o.Handles.dropIndex(s)
			_, result.IndexRebuilt, _ = l.scrubIndex(s, in.End)
		}
	}
	return result, err
}

// HasSegment reports whether a file is one of the log's segments.
func (l *Log) HasSegment(file string) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.segmentNamed(file) != nil
}

// segmentNamed returns the segment in a file, or nil. l.mu is held.
func (l *Log) segmentNamed(file string) *seg {
	for _, s := range l.segs {
		if s.path+logSuffix == file {
			return s
		}
	}
	return nil
}

// writtenEnd is the state after the last record of a segment that is in its file. l.mu is held.
func (l *Log) writtenEnd(s *seg) record.State {
	if s.end.Index <= l.written {
		return s.end
	}
	if i := l.itemOf(l.written); i >= 0 && l.items[i].s == s {
		return l.items[i].st
	}
	if l.written <= s.start.Index {
		return s.start
	}
	return l.fileEnd(s)
}

// scrubIndex returns the valid entries of a sealed segment's index file, and whether they and a trailer are all of it.
func (l *Log) scrubIndex(s *seg, end record.State) (_ record.Index, intact bool, _ error) {
	f, err := l.fs.OpenFile(s.path+indexSuffix, vfs.ReadUncached)
	if vfs.IsNotExist(err) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size > maxIndexFile {
		return nil, false, err
	}
	b := make([]byte, size)
	if _, err := record.ReadZeroFilled(f, b, 0); err != nil {
		return nil, false, err
	}
	entries := record.ParseIndex(b, s.key, s.start, end.Pos).Entries
	if rest := b[len(entries)*record.IndexEntrySize:]; len(rest) == record.TrailerSize {
		trailer, _, ok := record.ParseTrailer(rest, s.key, s.start)
		intact = ok && trailer.Pos == end.Pos && trailer.Chain == end.Chain
	}
	return entries, intact, nil
}

// runUncached inspects the file on the device. A missing file can be replaced only if it is final: the log may have it open for writing.
func (in *inspection) runUncached(final bool, pace func(bytes int) error) ([]CorruptRange, error) {
	f, err := in.log.fs.OpenFile(in.file, vfs.ReadUncached)
	if vfs.IsNotExist(err) && final {
		return in.wholeFile(), nil
	} else if err != nil {
		return nil, fmt.Errorf("open segment: %w", err)
	}
	defer f.Close()
	in.f = pacedReader{f, pace}
	return in.run()
}

type pacedReader struct {
	file io.ReaderAt
	pace func(bytes int) error
}

func (r pacedReader) ReadAt(p []byte, pos int64) (int, error) {
	n, err := r.file.ReadAt(p, pos)
	if err := r.pace(n); err != nil {
		return 0, err
	}
	return n, err
}
