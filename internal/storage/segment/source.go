package segment

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// source is a segment's file as a reader.Source. It ignores contexts, since a read of a local file cannot be interrupted.
//
// A source lives until bytes that a view may describe are about to change: the segment is truncated or deleted, or the log is closed
// and its directory may be given to another. gone is set before the file is touched, and checked after each read. So a read that finds
// it unset has seen the old bytes, without holding a lock. A truncated segment gets a new source.
type source struct {
	log  *Log
	seg  *seg
	gone atomic.Bool
}

// unlessGone returns ErrGone in place of the outcome of an operation that may have raced with a change. A file that is missing from a
// live segment is not ErrGone: no new view would help.
func (s *source) unlessGone(err error) error {
	if s.gone.Load() {
		return reader.ErrGone
	}
	return err
}

// unreadable is unlessGone for opening a file.
func (s *source) unreadable(err error) error { return s.unlessGone(s.seg.openError(err)) }

// openError reports a fault of the segment's files as corruption, so that it is repaired.
func (s *seg) openError(err error) error {
	faults := [...]error{fs.ErrNotExist, fs.ErrPermission, syscall.EIO, syscall.ESTALE}
	if err != nil && slices.ContainsFunc(faults[:], func(fault error) bool { return errors.Is(err, fault) }) {
		return &record.CorruptionError{File: s.path + logSuffix, Reason: "the segment cannot be opened", Err: err}
	}
	return err
}

func (s *source) Name() string { return s.seg.path + logSuffix }

func (s *source) Index(_ context.Context, rebuild bool) (index record.Index, err error) {
	if s.gone.Load() {
		return nil, reader.ErrGone
	}
	l := s.log
	if rebuild {
		// An index that is still in memory was computed from the records, and cannot be improved.
		l.mu.RLock()
		fromFile, end := s.seg != l.active() && s.seg.entries == nil, s.seg.end
		l.mu.RUnlock()
		if fromFile {
			if index, err = l.rebuildIndex(s.seg, end); err == nil {
				l.o.Handles.putIndex(s.seg, index)
			}
			return index, s.unlessGone(err)
		}
	}
	index, err = l.indexOf(s.seg)
	return index, s.unreadable(err)
}

func (s *source) Open(context.Context) (reader.File, error) {
	if s.gone.Load() {
		return nil, reader.ErrGone
	}
	hd, err := s.log.o.Handles.acquire(s.log.fs, s.seg, false)
	if err != nil {
		return nil, s.unreadable(err)
	}
	f := sourceFiles.Get().(*sourceFile)
	f.source, f.handle = s, hd
	return f, nil
}

// sourceFile is one read's use of a shared file handle.
type sourceFile struct {
	source *source
	handle *handle
}

var sourceFiles = sync.Pool{New: func() any { return new(sourceFile) }}

func (f *sourceFile) ReadAt(p []byte, off int64) (int, error) {
	if f.source.gone.Load() { // only saves I/O: after an error, a search probes every earlier index entry
		return 0, reader.ErrGone
	}
	n, err := f.handle.f.ReadAt(p, off)
	if f.source.gone.Load() {
		return 0, reader.ErrGone
	}
	return n, err
}

func (f *sourceFile) Prefetch(off, n int64) { f.handle.f.AdviseWillNeed(off, n) }

func (f *sourceFile) Close() error {
	f.source.log.o.Handles.release(f.handle)
	*f = sourceFile{}
	sourceFiles.Put(f)
	return nil
}

// ReadKept implements reader.KeptSource for an applied entry.
func (l *Log) ReadKept(_ context.Context, index uint64) (record.Entry, error) {
	e, err := l.copyEntry(index)
	if kind, _, _ := record.ParseControl(e.Data); kind == record.KindLost || record.IsData(e.Data) && record.IsGap(e.Data) {
		return e, reader.ErrLost // a salvage has replaced it
	}
	if !errors.Is(err, ErrTrimmed) {
		return e, err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.images.lost {
		return e, reader.ErrLost
	}
	if err := l.checkImage(); err != nil {
		return e, err
	}
	return e, reader.ErrGone // the current image is complete, so the entry belongs to an older one
}

// copyEntry returns a verified copy of an applied entry. Unlike Entries, it may be called from any goroutine.
func (l *Log) copyEntry(index uint64) (record.Entry, error) {
	l.mu.RLock()
	at, err := l.segmentOf(index), l.usable()
	if err == nil && at < 0 {
		err = ErrTrimmed
	}
	if err != nil {
		l.mu.RUnlock()
		return record.Entry{}, err
	}
	if i := l.itemOf(index); i >= 0 {
		defer l.mu.RUnlock()
		return record.Entry{Index: index, Term: l.items[i].st.Term, Data: slices.Clone(l.items[i].data)}, nil
	}
	s := l.segs[at]
	l.mu.RUnlock()
	e, err := l.readEntry(s, index)
	if vfs.IsNotExist(err) && l.reaped(s) {
		return e, ErrTrimmed
	}
	return e, record.AsCorruption(s.path+logSuffix, err)
}

// readEntry reads an entry that has left the tail cache.
func (l *Log) readEntry(s *seg, index uint64) (record.Entry, error) {
	sc, done, err := l.scanFrom(s, index)
	if err != nil {
		return record.Entry{}, err
	}
	defer done()
	if sc, err = l.skipTo(s, sc, index); err != nil {
		return record.Entry{}, err
	}
	r, err := sc.Peek()
	if err != nil {
		return record.Entry{}, sc.UnexpectedEnd(err)
	}
	sc = &record.Scanner{File: sc.File, State: sc.State, End: r.Pos + r.Length, Buf: make([]byte, r.Length)}
	b, err := sc.Read(&r)
	if err != nil {
		return record.Entry{}, err
	}
	if reason := record.VerifyBody(b, &r, new([]byte)); reason != "" {
		return record.Entry{}, r.BodyError(reason)
	}
	return record.Entry{Index: index, Term: r.Term, Data: record.EntryData(b, &r)}, nil
}
