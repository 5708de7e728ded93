package segment

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
)

// A flush round copies its small appends to the node's journal, if there is one, and flushes only that. Everything else (a new
// segment, a truncation, a large append) flushes the log itself, so a journal record always extends a durable prefix of a durable file.
//
// The records of a log count while its guard file exists. The log is flushed and the guard is removed before the log is truncated or
// closed, so no record is replayed over newer entries, a snapshot or another replica in the same directory. Only a log that is closed
// after the journal's removal keeps its guard, for the next process.

const (
	guardPrefix = "journaled-"
	// maxJournaledBytes is the most that one round journals of a log. Beyond it, writing twice costs more than a flush.
	maxJournaledBytes = 128 << 10
)

// journalState is what a log with a guard knows of its records. It is used by Flush and Write.Do, and by Close after the last of them.
type journalState struct {
	guard string // relative to the journal
	flush func() error
	s     *seg   // of the newest record
	file  string // of s, relative to the journal
	end   int64  // of the newest record
}

// appendRun is what one flush round has written to a log.
type appendRun struct {
	s         *seg
	from, end int64
	data      [][]byte
	direct    bool // it is more than successful appends to one existing file
}

func (r *appendRun) add(w *Write) {
	if r.direct = r.direct || w.err != nil || !w.onlyAppends(); r.direct {
		return
	}
	o := &w.ops[0]
	if r.s == nil {
		r.s, r.from, r.end, r.data = o.s, o.off, o.off, slices.Clip(w.vecs)
	} else {
		r.data = append(r.data, w.vecs...)
	}
	r.direct = o.s != r.s || o.off != r.end || r.end+w.bytes-r.from > maxJournaledBytes
	r.end += w.bytes
}

// journalEntry returns the entry for a run, provided that everything before the run is flushed or journaled.
func (l *Log) journalEntry(r *appendRun) (journal.Entry, bool) {
	st := l.journaled
	if st.s != r.s {
		st.s, st.end = r.s, 0
		st.file, _ = l.o.Journal.Relative(r.s.path + logSuffix)
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	ok := l.usable() == nil && len(l.dirtyDir) == 0 && r.from <= max(r.s.durable, st.end) &&
		!slices.ContainsFunc(l.dirty, func(s *seg) bool { return s != r.s })
	return journal.Entry{Record: journal.Record{Guard: st.guard, File: st.file, Offset: r.from, Data: r.data}, Flush: st.flush}, ok
}

// createGuard may fail: the log then goes on without the journal, and tries again in a later round.
func (l *Log) createGuard() {
	name := filepath.Join(l.dir, guardPrefix+l.o.Journal.NewGuardID())
	guard, ok := l.o.Journal.Relative(name)
	if !ok {
		return
	}
	f, err := l.fs.Create(name)
	if err != nil {
		return
	}
	_ = f.Close() // it is empty
	l.journaled = &journalState{guard: guard, flush: l.syncForJournal}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirsChanged(l.dir)
}

// syncForJournal flushes the log so that the journal can reuse the space of its records.
func (l *Log) syncForJournal() error {
	err := l.Sync()
	if err != nil && l.o.OnJournalFlushError != nil {
		l.o.OnJournalFlushError(err)
	}
	return err
}

// leaveJournal voids the log's journal records. If the log cannot be flushed they stay valid, for Journal.Restore or the next start.
func (l *Log) leaveJournal() error {
	st, j := l.journaled, l.o.Journal
	if st == nil || j.Removed() {
		return nil
	}
	if j.Needs(st.guard) {
		err := l.Sync()
		if j.Release(st.guard, err); err != nil {
			return err
		}
	}
	if err := l.fs.Remove(filepath.Join(l.dir, path.Base(st.guard))); err != nil && !vfs.IsNotExist(err) {
		return err
	}
	if err := l.fs.SyncDir(l.dir); err != nil && !vfs.IsNotExist(err) {
		return l.fail(err)
	}
	l.journaled = nil
	return nil
}

// Journaled reports whether the node's journal may have records of the log.
func (d Dir) Journaled() bool { return slices.ContainsFunc(d.Entries, isGuard) }

func isGuard(e vfs.DirEntry) bool { return !e.Dir && strings.HasPrefix(e.Name, guardPrefix) }

// inheritGuard takes over the guard of a Flushed log, so that its first write needs no flush of the directory. It deletes all other
// guards, which a crash or a failed Close has left. Options.SyncOnOpen makes that durable.
func (l *Log) inheritGuard(d Dir) error {
	j := l.o.Journal
	for _, e := range d.Entries {
		if !isGuard(e) {
			continue
		}
		name := filepath.Join(d.path, e.Name)
		if j != nil {
			guard, local := j.Relative(name)
			if j.Needs(guard) {
				return fmt.Errorf("%w: it has yet to be restored from the journal", ErrSyncFailed)
			}
			if local && l.o.Flushed && l.journaled == nil {
				l.journaled = &journalState{guard: guard, flush: l.syncForJournal}
				continue
			}
		}
		if err := d.fs.Remove(name); err != nil && !vfs.IsNotExist(err) {
			return err
		}
	}
	return nil
}
