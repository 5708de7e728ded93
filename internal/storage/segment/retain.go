package segment

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Checkpointed says that a checkpoint at index is durable. Segments before it
// may then be deleted by Reap. Owner.
func (l *Log) Checkpointed(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkpointed = max(l.checkpointed, index)
	l.images.prune(l.checkpointed)
}

// Trim raises the lowest offset to keep of a purge generation: whole sealed
// segments below it are served no more, and may be deleted by Reap once a
// checkpoint covers them. Owner.
func (l *Log) Trim(generation, offset uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if generation > l.trim.generation {
		l.trim = trim{generation: generation}
	}
	l.trim.offset = max(l.trim.offset, offset)
}

// TrimBefore is Trim for a place that the log may not have reached, in a later
// generation too. Owner.
func (l *Log) TrimBefore(generation, offset uint64) {
	l.mu.Lock()
	if generation > l.readGen || generation == l.readGen && offset > l.images.current().Boundary {
		for i := range l.images.history {
			l.images.history[i].abandoned = true
		}
	}
	l.mu.Unlock()
	switch {
	case generation == l.readGen:
		l.Trim(generation, offset)
	case generation > l.readGen:
		l.Trim(l.readGen, math.MaxUint64)
	}
}

// TrimToFirst makes do with the messages that are there, when those before them
// are lost for good. Owner.
func (l *Log) TrimToFirst() {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.visible()[0].start
	l.trim = trim{generation: first.Generation, offset: first.Offset}
	l.lost, l.images.lost = true, l.checkImage() != nil
}

// StartLost reports whether TrimToFirst was called since the log was opened.
func (l *Log) StartLost() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.lost
}

// trimmed tells whether a segment is below the lowest offset to keep; l.mu is
// held.
func (l *Log) trimmed(s *seg) bool {
	return s.start.Generation == l.trim.generation && s.end.Offset <= l.trim.offset
}

// Reap takes the segments that may go out of the log: those below the trimmed
// offset, the compaction boundary or the local start, those of an older purge generation and those without data, as far as
// a checkpoint covers them and no pin holds them. The caller runs the
// result's Do, on any goroutine. Nil when there is nothing to do. Owner.
//
// After a crash before Do is through some of the segments are there again; the
// caller trims again after Open.
func (l *Log) Reap() *Removal {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil {
		return nil
	}
	n := 0
	for n < len(l.segs)-1 && l.reapable(l.segs[n]) {
		n++
	}
	if n == 0 {
		return nil
	}
	r := &Removal{l: l, segs: slices.Clone(l.segs[:n])}
	for _, s := range r.segs {
		s.reaped = true
		s.source.gone.Store(true)
	}
	l.detached = append(l.detached, r.segs...)
	l.segs, l.sealed = slices.Clone(l.segs[n:]), slices.Clone(l.sealed[n:])
	r.next = l.segs[0]
	first := &l.segs[0].start
	for len(l.terms) > 0 && l.terms[0].index <= first.Index {
		l.terms = l.terms[1:]
	}
	freed, k := int64(0), 0
	for k < len(l.items) && l.items[k].st.Index <= first.Index {
		freed += l.items[k].cost()
		k++
	}
	l.dropItems(k)
	l.o.Cache.used.Add(-freed)
	if l.segs[0].start.Generation != r.segs[0].start.Generation {
		r.dirs = append(r.dirs, generationDir(l.dir, r.segs[0].start.Generation))
		for _, s := range r.segs {
			if d := generationDir(l.dir, s.start.Generation); s.start.Generation != l.segs[0].start.Generation && !slices.Contains(r.dirs, d) {
				r.dirs = append(r.dirs, d)
			}
		}
	}
	return r
}

// reapable tells whether a sealed segment may go; l.mu is held.
func (l *Log) reapable(s *seg) bool {
	if s.end.Index > l.checkpointed || s.end.Index > l.written || s.end.Index > l.applied {
		return false
	}
	for p := range l.pins {
		if p.first <= s.end.Index {
			return false
		}
	}
	return s.start.Generation <= l.readGen && l.obsolete(s, l.checkpointed)
}

func (l *Log) reaped(s *seg) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return s.reaped
}

// Removal deletes files that left the log.
type Removal struct {
	l    *Log
	segs []*seg
	next *seg // the oldest one that stays
	dirs []string
}

// Segments is the number of segments to delete.
func (r *Removal) Segments() int { return len(r.segs) }

// Do deletes the files, oldest first and each durably before the next, so that
// a crash never leaves a gap, nor a log without a first file. It may run beside
// anything else, and be repeated after an error.
func (r *Removal) Do() error {
	l := r.l
	l.mu.RLock()
	unflushed := slices.Contains(l.dirty, r.next)
	l.mu.RUnlock()
	if err := l.syncInherited(); err != nil {
		return fmt.Errorf("flush the directories of group %d: %w", l.o.Group, err)
	}
	if unflushed {
		if err := l.Sync(); err != nil {
			return err
		}
	}
	mark := func() error { return MarkStart(l.fs, l.dir, r.next.start.Generation, r.next.start.Offset) }
	err := mark()
	switch {
	case err == nil:
		return r.remove()
	case !vfs.IsDiskFull(err):
		return err
	}
	// Not even a name has room, and this is what makes some. Until the mark is there, the entry of the trim has to be.
	if err := l.Sync(); err != nil {
		return err
	}
	if err := r.remove(); err != nil {
		return err
	}
	return mark()
}

func (r *Removal) remove() error {
	l := r.l
	for len(r.segs) > 0 {
		s := r.segs[0]
		if err := l.removeSegment(s); err != nil {
			return fmt.Errorf("delete segment of group %d: %w", l.o.Group, err)
		}
		if err := l.fs.SyncDir(filepath.Dir(s.path)); err != nil {
			return fmt.Errorf("delete segment of group %d: %w", l.o.Group, err)
		}
		r.segs = r.segs[1:]
	}
	for _, d := range r.dirs {
		if err := l.fs.RemoveAll(d); err != nil {
			return fmt.Errorf("delete purged generation of group %d: %w", l.o.Group, err)
		}
	}
	if len(r.dirs) > 0 {
		return l.fs.SyncDir(l.dir)
	}
	return nil
}

// Pin keeps all present segments from being deleted until the result is
// called.
func (l *Log) Pin() (unpin func()) { return l.PinFrom(0) }

// PinFrom is Pin for the segment that has an entry, and those after it.
func (l *Log) PinFrom(index uint64) (unpin func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &pin{index}
	if l.pins == nil {
		l.pins = map[*pin]struct{}{}
	}
	l.pins[p] = struct{}{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.pins, p)
	}
}
