package segment

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// arenaKeep is the largest memory that a released write keeps.
const arenaKeep = 1 << 20

type opKind uint8

const (
	opWrite opKind = iota // write vecs[v0:v1] at off of s, a new file if create
	opSeal                // finish the index of s, whose end state is end
	opCut                 // cut the files back
)

type op struct {
	kind   opKind
	create bool
	s      *seg
	off    int64
	v0, v1 int
	idx    int // number of index entries
	end    record.State
	cut    *cut
}

type indexRec struct {
	s *seg
	e record.IndexEntry
}

// Write is a part of the log that has been appended but is not yet written.
type Write struct {
	l           *Log
	first, last uint64
	bytes       int64
	arena       []byte
	run         int // start of the last vec in the arena, -1 when it is elsewhere
	vecs        [][]byte
	ops         []op
	idx         []indexRec
	items       []item // for publish
	segs        []*seg // new ones
	active      *seg
	end         record.State

	flushed bool // a flush follows, so an interruption must leave a torn end (Options.CheckTornEnd)

	next    int // first operation not done
	nextIdx int // its index entries
	err     error
}

// writes recycles the memory of writes; it holds nothing that matters.
var writes = sync.Pool{New: func() any { return new(Write) }}

func newWrite(l *Log, first, last uint64, need int) *Write {
	w := writes.Get().(*Write)
	w.l, w.first, w.last, w.run = l, first, last, -1
	if cap(w.arena) < need {
		w.arena = make([]byte, 0, need+2*record.SegmentHeaderSize)
	}
	return w
}

// alloc returns n bytes of the arena, which become the next bytes of the
// current operation.
func (w *Write) alloc(n int) []byte {
	if cap(w.arena)-len(w.arena) < n {
		// The old memory stays with the vecs that point to it.
		w.arena, w.run = make([]byte, 0, max(n, 4096)), -1
	}
	start := len(w.arena)
	w.arena = w.arena[:start+n]
	if w.run < 0 {
		w.run = start
		w.addVec(nil)
	}
	w.vecs[len(w.vecs)-1] = w.arena[w.run:]
	w.bytes += int64(n)
	return w.arena[start:]
}

// raw makes memory of the caller the next bytes of the current operation.
func (w *Write) raw(b []byte) {
	w.addVec(b)
	w.run = -1
	w.bytes += int64(len(b))
}

func (w *Write) addVec(b []byte) {
	w.vecs = append(w.vecs, b)
	w.ops[len(w.ops)-1].v1 = len(w.vecs)
}

// First is the index of the first entry of the write.
func (w *Write) First() uint64 { return w.first }

// Last is the index of the last entry of the write.
func (w *Write) Last() uint64 { return w.last }

// Bytes is the number of bytes that Do writes.
func (w *Write) Bytes() int64 { return w.bytes }

// Err is the outcome of the last Do, Sync or Flush.
func (w *Write) Err() error { return w.err }

// Release gives the write's memory back for reuse. The write must be done,
// or its log closed, and must not be used afterwards.
func (w *Write) Release() {
	clear(w.vecs)
	clear(w.ops)
	clear(w.idx)
	clear(w.items)
	clear(w.segs)
	arena := w.arena
	if cap(arena) > arenaKeep {
		arena = nil
	}
	vecs, items := w.vecs[:0], w.items[:0]
	if cap(items) > 4096 {
		vecs, items = nil, nil
	}
	*w = Write{arena: arena[:0], vecs: vecs, ops: w.ops[:0], idx: w.idx[:0], items: items, segs: w.segs[:0]}
	writes.Put(w)
}

// Do cuts and writes the files. After an error the write may be done again;
// later writes of the log are refused until then.
func (w *Write) Do() error {
	w.err = w.do()
	return w.err
}

func (w *Write) do() error {
	l := w.l
	if err := l.turn(w); err != nil {
		return err
	}
	for w.next < len(w.ops) {
		var err error
		switch o := &w.ops[w.next]; o.kind {
		case opWrite:
			idx := w.idx[w.nextIdx : w.nextIdx+o.idx]
			if err = l.write(o, w.vecs[o.v0:o.v1], idx); err == nil {
				w.nextIdx += o.idx
			}
		case opSeal:
			l.sealIndex(o.s, o.end)
		case opCut:
			l.awaitRepair()
			err = l.cutFiles(o.cut)
			if err == nil && w.flushed { // otherwise a crash could mix the sectors of old and new records, which looks like corruption
				err = l.Sync()
			}
		}
		if err != nil {
			if vfs.IsDiskFull(err) {
				err = fmt.Errorf("%w: %w", ErrDiskFull, err)
			}
			return fmt.Errorf("write log of group %d: %w", l.o.Group, err)
		}
		w.next++
	}
	l.did(w.last)
	return nil
}

// TryAppend does the write now if it is the log's next one and only extends a file. A later Flush then only has to make it durable, and
// does everything else: what needs flushes of its own, what waits behind that, and what has failed here. Owner.
func (w *Write) TryAppend() {
	w.l.mu.RLock()
	next := len(w.l.outstanding) > 0 && w.l.outstanding[0] == w
	w.l.mu.RUnlock()
	if next && w.onlyAppends() {
		_ = w.Do() // Flush tries again
	}
}

func (w *Write) onlyAppends() bool {
	return len(w.ops) == 1 && w.ops[0].kind == opWrite && !w.ops[0].create
}

func (w *Write) done() bool { return w.next == len(w.ops) }

// turn reports whether w is the next write to be done.
func (l *Log) turn(w *Write) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch err := l.usable(); {
	case err != nil:
		return err
	case len(l.outstanding) == 0:
		return ErrOrder
	case l.outstanding[0] == w:
		return nil
	case l.outstanding[0].err != nil:
		return fmt.Errorf("an earlier write is incomplete: %w", l.outstanding[0].err)
	}
	return ErrOrder
}

// did notes that the first outstanding write is done, which ends with index last.
func (l *Log) did(last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outstanding = slices.Delete(l.outstanding, 0, 1)
	// A later write may have cut into these and be not yet written.
	l.written = last
	for _, o := range l.outstanding {
		l.written = min(l.written, o.first-1)
	}
	if len(l.outstanding) == 0 {
		// The indexes of sealed segments are in their files now and may leave
		// the memory.
		for i := len(l.segs) - 2; i >= 0 && l.segs[i].entries != nil; i-- {
			l.o.Handles.putIndex(l.segs[i], l.segs[i].entries)
			l.segs[i].entries = nil
		}
	}
}

// write does one run of bytes, which begins where o says; idx are the index entries that go with it.
func (l *Log) write(o *op, vecs [][]byte, idx []indexRec) error {
	s := o.s
	if o.create {
		if err := l.makeDir(filepath.Dir(s.path)); err != nil {
			return err
		}
	}
	l.mu.RLock()
	pinned := s.pin != nil
	l.mu.RUnlock()
	if !pinned {
		l.o.Handles.limitPinnedFiles(l)
	}
	hd, err := l.o.Handles.acquire(l.fs, s, o.create)
	if err != nil {
		return err
	}
	defer l.o.Handles.release(hd)
	if o.create && l.o.Preallocate {
		if err := hd.f.Preallocate(0, l.o.SegmentBytes); err != nil {
			l.undoWrite(o, hd)
			return err
		}
	}
	n, err := hd.f.WritevAt(vecs, o.off)
	if err != nil {
		n = 0 // it is undone, so a flush before the retry must not count it as durable
	}
	l.changed(s, hd, o.off+int64(n), o.create)
	if err != nil {
		l.undoWrite(o, hd)
		return err
	}
	for _, r := range idx {
		s.unsaved = append(s.unsaved, r.e)
	}
	if len(s.unsaved) >= indexBatch {
		// The index can be made again from the log, so a failure to write
		// it is not one of the write.
		_ = l.saveIndex(s)
	}
	l.writeBack(s, o.off+int64(n))
	return nil
}

// undoWrite takes back what a failed run may have left in the file. When that
// fails too, the rest has no valid record after the log's end and is cut by
// the next write or at the next start.
func (l *Log) undoWrite(o *op, hd *handle) {
	if o.create {
		l.mu.Lock()
		o.s.created = false
		l.mu.Unlock()
		l.o.Handles.drop(o.s)
		_ = l.fs.Remove(o.s.path + logSuffix)
		return
	}
	_ = hd.f.Truncate(o.off)
}

// makeDir makes the directory of a generation and remembers which directories
// have to be flushed for it.
func (l *Log) makeDir(dir string) error {
	dirs, err := vfs.MakeDirs(l.fs, dir)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirsChanged(append(dirs, dir)...)
	return nil
}

// dirsChanged notes directories that have a new name; l.mu is held.
func (l *Log) dirsChanged(dirs ...string) {
	l.inRound = l.o.Handles.volume.next()
	l.dirChanges++
	for _, d := range dirs {
		if !slices.Contains(l.dirtyDir, d) {
			l.dirtyDir = append(l.dirtyDir, d)
		}
	}
}

// changed notes that a file was written to. It is called after the I/O, so
// that a flush which began before does not count for it.
func (l *Log) changed(s *seg, hd *handle, end int64, created bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inRound = l.o.Handles.volume.next()
	s.changes++
	if created {
		// Also when makeDir has just said so: a flush on another goroutine may have come between it and the file.
		l.dirsChanged(filepath.Dir(s.path))
	}
	s.written = end
	s.created = s.created || created
	if s.pin != hd {
		if s.pin != nil {
			l.o.Handles.unpin(s.pin)
		}
		l.o.Handles.pin(hd, l)
		s.pin = hd
	}
	if !slices.Contains(l.dirty, s) {
		l.dirty = append(l.dirty, s)
	}
}

// cutFiles brings the files to the state of a cut: later files go, newest
// first, then the rest of the file at the cut. Index entries go durably before
// the records that they vouch for, since recovery takes a record that a
// durable entry vouches for and that is not there as corruption.
func (l *Log) cutFiles(c *cut) error {
	if err := l.leaveJournal(); err != nil {
		return err
	}
	if len(c.remove) > 0 {
		if err := l.syncInherited(); err != nil {
			return l.fail(err)
		}
	}
	for _, s := range c.remove {
		// A crash may keep the index and not the log, and the next segment of that name would be held to it.
		if err := l.cutIndex(s, 0); err != nil {
			return err
		}
		if err := l.removeSegment(s); err != nil {
			return err
		}
		// One after the other, so that a crash leaves no gap.
		if err := l.fs.SyncDir(filepath.Dir(s.path)); err != nil && !vfs.IsNotExist(err) {
			return l.fail(err)
		}
	}
	s := c.s
	s.unsaved = nil
	if kept := len(c.entries); s.saved < 0 || s.saved > kept || len(c.remove) > 0 {
		if err := l.cutIndex(s, kept); err != nil {
			return err
		}
		if s.saved < 0 {
			s.saved = kept
		}
		s.saved = min(s.saved, kept)
	}
	// What stays and was not saved yet is not worth remembering; the index is
	// a prefix until it is made again.
	s.unsaved = append(s.unsaved, c.entries[min(s.saved, len(c.entries)):]...)
	l.mu.RLock()
	created := s.created
	l.mu.RUnlock()
	if !created {
		return nil
	}
	hd, err := l.o.Handles.acquire(l.fs, s, false)
	if err != nil {
		return err
	}
	defer l.o.Handles.release(hd)
	size, err := hd.f.Size()
	if err != nil {
		return err
	}
	if size > c.st.Pos {
		err = hd.f.Truncate(c.st.Pos)
		l.changed(s, hd, min(size, c.st.Pos), false)
	}
	s.writeback = min(s.writeback, c.st.Pos)
	l.mu.Lock()
	s.durable = min(s.durable, c.st.Pos)
	s.inherited = min(s.inherited, c.st.Pos)
	s.cuts++
	l.mu.Unlock()
	return err
}

// cutIndex shortens an index file durably.
func (l *Log) cutIndex(s *seg, entries int) error {
	f, err := l.fs.OpenFile(s.path+indexSuffix, os.O_RDWR)
	if vfs.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	if n := int64(entries) * record.IndexEntrySize; err == nil && size > n {
		err = f.Truncate(n)
	}
	// Also when it is short already: a process that was killed may have cut it.
	if err == nil {
		if serr := f.Datasync(); serr != nil {
			err = l.fail(serr)
		}
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// removeSegment deletes a segment that is no longer part of the log.
func (l *Log) removeSegment(s *seg) error {
	l.mu.Lock()
	hd := s.pin
	s.pin = nil
	s.created = false
	same := func(other *seg) bool { return other == s }
	l.dirty, l.detached = slices.DeleteFunc(l.dirty, same), slices.DeleteFunc(l.detached, same)
	l.mu.Unlock()
	if hd != nil {
		l.o.Handles.unpin(hd)
	}
	l.o.Handles.retire(s)
	// The index first: without it the log is whole.
	for _, suffix := range [...]string{indexSuffix, logSuffix} {
		if err := l.fs.Remove(s.path + suffix); err != nil && !vfs.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// saveIndex appends the index entries of written records to the index file.
func (l *Log) saveIndex(s *seg) error {
	if len(s.unsaved) == 0 {
		return nil
	}
	l.mu.RLock()
	durable := s.durable
	l.mu.RUnlock()
	b := make([]byte, 0, len(s.unsaved)*record.IndexEntrySize)
	for _, e := range s.unsaved {
		b = record.AppendIndexEntry(b, s.key, e, int64(e.Pos) <= durable)
	}
	if err := l.writeIndexAt(s, b, s.saved); err != nil {
		return err
	}
	s.saved += len(s.unsaved)
	s.unsaved = s.unsaved[:0]
	return nil
}

// sealIndex completes the index file of a segment that is full.
func (l *Log) sealIndex(s *seg, end record.State) {
	if l.saveIndex(s) != nil {
		return
	}
	s.unsaved = nil
	_ = l.writeIndexAt(s, record.AppendTrailer(nil, s.key, s.start, end, false), s.saved)
}

func (l *Log) writeIndexAt(s *seg, b []byte, entry int) error {
	flag := os.O_RDWR | os.O_CREATE
	if entry == 0 {
		flag |= os.O_TRUNC
	}
	f, err := l.fs.OpenFile(s.path+indexSuffix, flag)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, int64(entry)*record.IndexEntrySize)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}
