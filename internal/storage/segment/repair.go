package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// CorruptRange is a range of a segment file that does not hold what was written
// there, between two places that are whole. Replicas have equal bytes in equal
// places, so the range of another one repairs it.
type CorruptRange struct {
	// File is the path of the segment. Generation and First, the index of its
	// first record, name it on other replicas.
	File              string
	Generation, First uint64
	// BaseOffset is the first offset of the segment, which names its object.
	BaseOffset uint64
	// From and To are the first byte, and the first one after.
	From, To int64
	// Index is the first entry that cannot be read, NextIndex the first one
	// after. Offset and NextOffset are the same for messages.
	Index, NextIndex   uint64
	Offset, NextOffset uint64

	log     *Log
	cuts    uint32 // of the log, when this was found
	missing bool   // the range is the whole file, which does not exist
	// before and after are the states on both sides. They tie what is between
	// them: the chain covers the headers, and those cover the bodies.
	before, after record.State
}

// ErrChanged ends an inspection or a repair: what was not committed may be other bytes now, and a closed log's files may be another's.
var ErrChanged = errors.New("the log was truncated or closed during the repair")

// unchanged checks that the log is open, and has had so many cuts.
func (l *Log) unchanged(cuts uint32) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed || l.cuts != cuts {
		return ErrChanged
	}
	return nil
}

// awaitRepair comes between a change that unchanged sees and that of the files. A repair that has not seen it would write the old bytes
// over the new ones, and they would pass every check.
func (l *Log) awaitRepair() {
	l.repairing.Lock()
	defer l.repairing.Unlock()
}

// Inspect reads a segment whole and returns what is corrupt of it. A deleted segment, or one of a closed log, has no corruption.
// Entries in memory are left out. stop is asked now and then and ends the work with its error. Any goroutine.
func (l *Log) Inspect(file string, stop func() error) ([]CorruptRange, error) {
	l.mu.RLock()
	s := l.segmentNamed(file)
	if s == nil || !s.created || l.closed {
		l.mu.RUnlock()
		return nil, nil
	}
	in := inspection{log: l, cuts: l.cuts, file: file, Anchors: record.Anchors{Start: s.start, End: l.fileEnd(s)}, stop: stop}
	final := l.final(s)
	l.mu.RUnlock()
	f, err := l.fs.OpenFile(file, os.O_RDONLY)
	if vfs.IsNotExist(err) {
		if !final || l.reaped(s) || l.unchanged(in.cuts) != nil {
			return nil, nil
		}
		return in.wholeFile(), nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in.f = f
	if in.Index, err = l.indexOf(s); err != nil && !vfs.IsNotExist(err) {
		return nil, err
	}
	found, err := in.run()
	if err := l.unchanged(in.cuts); err != nil {
		return nil, err
	}
	return found, err
}

// inspection is one run of Inspect.
type inspection struct {
	record.Anchors

	f     io.ReaderAt
	log   *Log
	cuts  uint32
	file  string
	stop  func() error
	found []CorruptRange
}

// final reports whether a segment is no longer written, and no truncation can reach it. l.mu is held.
func (l *Log) final(s *seg) bool {
	return s != l.active() && s.entries == nil && s.end.Index <= l.checkpointed
}

// wholeFile returns the result for a file that is missing.
func (in *inspection) wholeFile() []CorruptRange {
	before := in.Start
	before.Pos = 0
	in.add(before, in.End)
	in.found[0].missing = true
	return in.found
}

func (in *inspection) run() ([]CorruptRange, error) {
	header := make([]byte, record.SegmentHeaderSize)
	if _, err := record.ReadZeroFilled(in.f, header, 0); err != nil {
		return nil, err
	}
	want := make([]byte, record.SegmentHeaderSize)
	record.PutSegmentHeader(want, in.log.o.Group, in.Start)
	if !bytes.Equal(header, want) {
		before := in.Start
		before.Pos = 0
		in.add(before, in.Start)
	}
	sc := &record.Scanner{File: in.f, State: in.Start, Chained: true, End: in.End.Pos}
	var scratch []byte
	next, lost := int64(0), false
	for {
		before := sc.State
		if in.stop != nil && before.Pos >= next {
			if err := in.stop(); err != nil {
				return nil, err
			}
			next = before.Pos + record.MaxReadSize
		}
		r, body, err := sc.Next()
		var broken *record.ScanError
		switch {
		case errors.Is(err, io.EOF):
			if lost {
				in.found[len(in.found)-1].NextOffset = in.End.Offset
			}
			return in.found, nil
		case err == nil:
			if r.IsData() && lost {
				// After a corrupt header the next batch tells the offset.
				in.found[len(in.found)-1].NextOffset, before.Offset, lost = r.Offset, r.Offset, false
			}
			if record.VerifyBody(body, &r, &scratch) != "" {
				in.add(before, sc.State)
			}
		case errors.As(err, &broken):
			resumed, ok, err := sc.Resume(before, in.Anchors)
			if err != nil {
				return nil, err
			}
			if !ok {
				in.add(before, in.End)
				return in.found, nil
			}
			in.add(before, resumed.State)
			sc, lost = resumed, resumed.OffsetUnknown
		default:
			return nil, err
		}
	}
}

func (in *inspection) add(before, after record.State) {
	// The file's header shares a page with the first record, and a write to a part of an unreadable page fails.
	if len(in.found) == 1 && in.found[0].To == record.SegmentHeaderSize && before.Pos == record.SegmentHeaderSize {
		before, in.found = in.found[0].before, nil
	}
	in.found = append(in.found, CorruptRange{
		File: in.file, Generation: in.Start.Generation, First: in.Start.Index + 1, BaseOffset: in.Start.Offset,
		From: before.Pos, To: after.Pos, Index: before.Index + 1, NextIndex: after.Index + 1,
		Offset: before.Offset, NextOffset: after.Offset,
		log: in.log, cuts: in.cuts, before: before, after: after,
	})
}

// Repair writes what is in a file, at the same positions, in the corrupt range,
// after it has checked that this is what was there; otherwise it returns a
// *VerifyError. It fails when the log was cut or closed since Inspect. Other bytes
// are not touched, so a crash at any moment leaves at most the corruption. Any
// goroutine.
func (d *CorruptRange) Repair(fs vfs.FS, source string) error {
	from, err := fs.OpenFile(source, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer from.Close()
	if err := d.verify(from, source); err != nil {
		return err
	}
	if d.missing {
		return d.replaceFile(fs, source)
	}
	return d.write(fs, from)
}

// HeaderOnly reports whether the range is the segment's header, and so can be repaired by RewriteHeader.
func (d *CorruptRange) HeaderOnly() bool { return d.To == record.SegmentHeaderSize && !d.missing }

// RewriteHeader repairs a HeaderOnly range without a copy: the log knows everything that the header says.
func (d *CorruptRange) RewriteHeader(fs vfs.FS) error {
	header := make([]byte, record.SegmentHeaderSize)
	record.PutSegmentHeader(header, d.log.o.Group, d.after)
	return d.write(fs, bytes.NewReader(header))
}

// replaceFile moves a verified file into the place of a missing one, whose directory may be missing too.
func (d *CorruptRange) replaceFile(fs vfs.FS, source string) error {
	if err := truncateDurably(fs, source, d.To); err != nil {
		return err
	}
	defer d.log.Pin()() // a segment that retention has deleted must not come back
	d.log.repairing.Lock()
	defer d.log.repairing.Unlock()
	if d.log.unchanged(d.cuts) != nil || !d.log.HasSegment(d.File) {
		return ErrChanged
	}
	dir := filepath.Dir(d.File)
	parents, err := vfs.MakeDirs(fs, dir)
	if err != nil {
		return err
	}
	if err := fs.Rename(source, d.File); err != nil {
		return err
	}
	for _, changed := range append(parents, dir) {
		err = errors.Join(err, fs.SyncDir(changed))
	}
	return err
}

// write durably replaces the range with verified bytes.
func (d *CorruptRange) write(fs vfs.FS, from io.ReaderAt) error {
	to, err := fs.OpenFile(d.File, os.O_RDWR)
	if vfs.IsNotExist(err) && (d.log.unchanged(d.cuts) != nil || !d.log.HasSegment(d.File)) {
		return ErrChanged
	} else if err != nil {
		return err
	}
	if err = d.overwrite(to, from); err == nil {
		if err = to.Sync(); err != nil {
			// Else the page cache would hide the corruption from the next attempt.
			err = errors.Join(err, to.DropCache(0, math.MaxUint32))
		}
	}
	if cerr := to.Close(); err == nil {
		err = cerr
	}
	return err
}

// overwrite copies the corrupt range from one file to the other.
func (d *CorruptRange) overwrite(to vfs.File, from io.ReaderAt) error {
	d.log.repairing.Lock()
	defer d.log.repairing.Unlock()
	if err := d.log.unchanged(d.cuts); err != nil {
		return err
	}
	// Writes end at page boundaries: the kernel reads a page before it changes a part of it, which fails if the page is unreadable.
	buf := make([]byte, min(d.To-d.From, record.MaxReadSize))
	for at := d.From; at < d.To; at += int64(len(buf)) {
		buf = buf[:min(record.MaxReadSize-at%record.PageSize, d.To-at)]
		if n, err := from.ReadAt(buf, at); n < len(buf) {
			return err
		}
		if _, err := to.WriteAt(buf, at); err != nil {
			return err
		}
	}
	return nil
}

// verify checks that a file has, between From and To, what links both sides.
func (d *CorruptRange) verify(f vfs.File, name string) error {
	bad := func(pos int64, reason string) error { return &VerifyError{name, pos, reason} }
	st := d.before
	if d.From < record.SegmentHeaderSize {
		header := make([]byte, record.SegmentHeaderSize)
		if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		group, start, reason := record.ParseSegmentHeader(header)
		switch {
		case reason != "":
			return bad(0, reason)
		case group != d.log.o.Group || start.Index != st.Index || start.Generation != st.Generation || start.Offset != st.Offset:
			return bad(0, "header belongs to another segment")
		}
		st = start
	}
	// After other corruption the offset may not be known. The chain covers it.
	sc := &record.Scanner{File: f, State: st, Chained: true, OffsetUnknown: true, End: d.To}
	var scratch []byte
	for {
		r, body, err := sc.Next()
		var broken *record.ScanError
		switch {
		case errors.Is(err, io.EOF):
			if sc.State.Index != d.after.Index || sc.State.Chain != d.after.Chain {
				return bad(sc.State.Pos, fmt.Sprintf("chain does not continue to entry %d", d.NextIndex))
			}
			return nil
		case errors.As(err, &broken) && broken.Cause == nil:
			return bad(broken.Pos, broken.Reason)
		case err != nil:
			return err
		}
		if reason := record.VerifyBody(body, &r, &scratch); reason != "" {
			return bad(r.Pos, reason)
		}
	}
}
