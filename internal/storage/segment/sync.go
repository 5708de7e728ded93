package segment

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// fail makes the log unusable: after a failed flush nobody knows what is on
// the disk, and the system may have dropped the pages that it could not write,
// so that a second flush would succeed without them.
func (l *Log) fail(err error) error {
	l.o.Writeback.noteFailure()
	l.mu.Lock()
	defer l.mu.Unlock()
	attempted := !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE)
	switch {
	case attempted && !MayHaveLostWrites(l.fatal):
		l.fatal = lostWritesError{fmt.Errorf("%w: group %d: %w", ErrSyncFailed, l.o.Group, err)}
	case l.fatal == nil:
		l.fatal = fmt.Errorf("%w: group %d: %w", ErrSyncFailed, l.o.Group, err)
	}
	return l.fatal
}

// lostWritesError marks the failure of a flush that has reached the kernel.
type lostWritesError struct{ error }

func (e lostWritesError) Unwrap() error { return e.error }

// MayHaveLostWrites reports whether err is a failed flush after which the kernel may drop written data. That is not so if the flush never
// began, for lack of a file descriptor: the log is unusable all the same, but its pages are still waiting to be written.
func MayHaveLostWrites(err error) bool {
	_, found := errors.AsType[lostWritesError](err)
	return found
}

// Sync makes this and all earlier writes of the log durable.
func (w *Write) Sync() error {
	if w.err == nil {
		w.err = w.l.Sync()
	}
	return w.err
}

// Sync makes everything durable that was written before the call. An error is
// ErrSyncFailed and final.
func (l *Log) Sync() error { return l.SyncFiles(1) }

// SyncFiles is Sync with so many files at a time. On a busy device each waits
// for what is written anyway, so they may as well wait together.
func (l *Log) SyncFiles(parallel int) error {
	logs := []logSync{{l: l}}
	syncLogs(logs, parallel)
	return logs[0].err
}

// syncInherited comes before a segment is deleted. A process that was killed may have left names unflushed: that of the checkpoint that
// stands for the segment, or one that it has deleted, which would come back after a loss of power with a gap beside it.
func (l *Log) syncInherited() error {
	var dirs []string
	l.mu.RLock()
	if l.dirtyPath {
		dirs = append(slices.Clone(l.dirtyDir), l.dir)
	}
	l.mu.RUnlock()
	for _, d := range dirs {
		if err := l.fs.SyncDir(d); err != nil && !vfs.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// logSync is the flush of one log.
type logSync struct {
	l          *Log
	awaited    bool // it belongs to a round of Flush
	dirs       []string
	dirChanges uint64
	from, upTo int // of the jobs
	err        error
}

// count runs one operation of the flush.
func (g *logSync) count(operation func()) {
	if g.awaited {
		defer g.l.beginWait().End()
	}
	operation()
}

func (l *Log) beginWait() vfs.RunningOp { return l.o.Waits.Begin(uint32(l.o.Group)) }

// syncLogs flushes logs of one node, with so many files at a time, and each directory once.
func syncLogs(logs []logSync, parallel int) {
	var jobs []syncJob
	var dirs []string
	for i := range logs {
		g := &logs[i]
		g.from = len(jobs)
		jobs, g.err = g.begin(jobs)
		g.upTo = len(jobs)
		// Only now: a file that was closed before it became a job needs the volume.
		if done, err := g.l.syncByVolume(); done {
			for j := g.from; j < g.upTo; j++ {
				jobs[j].done, jobs[j].err = true, err
			}
			if err == nil {
				continue
			}
		}
		dirs = append(dirs, g.dirs...)
	}
	atOnce(len(jobs), parallel, func(i int) { logs[0].count(jobs[i].run) })
	var failed map[string]error
	if len(dirs) > 0 {
		slices.Sort(dirs)
		dirs = slices.Compact(dirs)
		errs := make([]error, len(dirs))
		atOnce(len(dirs), parallel, func(i int) {
			logs[0].count(func() { errs[i] = logs[0].l.fs.SyncDir(dirs[i]) })
		})
		failed = make(map[string]error)
		for i, err := range errs {
			if err != nil && !nothingToFlush(err) {
				failed[dirs[i]] = err
			}
		}
	}
	for i := range logs {
		if g := &logs[i]; g.err == nil {
			g.err = g.end(jobs[g.from:g.upTo], failed)
		}
	}
}

// nothingToFlush reports whether a directory could not be flushed because it holds no name of ours: it is gone, or it is an ancestor
// that belongs to somebody else or lies on a file system without fsync, such as squashfs or autofs. A data directory on such a file
// system is refused at the start, when node.meta is written.
func nothingToFlush(err error) bool {
	return vfs.IsNotExist(err) || errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}

// syncJob is the flush of one file.
type syncJob struct {
	l       *Log
	s       *seg
	hd      *handle
	changes uint64
	cuts    int
	end     int64
	done    bool // by the volume
	err     error
}

// run flushes the file. One that an earlier process wrote is not open yet.
func (j *syncJob) run() {
	if j.done {
		return
	}
	if j.hd == nil {
		if j.hd, j.err = j.l.o.Handles.acquire(j.l.fs, j.s, false); j.err != nil {
			if vfs.IsNotExist(j.err) && j.l.reaped(j.s) {
				j.err = nil // deleted since the flush began
			}
			return
		}
	}
	// The kernel reports a write error once per descriptor. So flushes of a file take turns, and a failure is recorded before the next.
	j.hd.flushing <- struct{}{}
	defer func() { <-j.hd.flushing }()
	j.err = j.hd.f.Datasync()
	if j.err != nil {
		_ = j.l.fail(j.err) // end returns it
	}
}

// begin collects what has to be flushed. Two flushes of one log at the same
// time do the same work twice; each vouches for what it flushed itself, unless
// the other one has failed.
func (g *logSync) begin(jobs []syncJob) ([]syncJob, error) {
	l := g.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return jobs, err
	}
	for _, s := range l.dirty {
		if s.pin != nil {
			l.o.Handles.retain(s.pin)
		}
		jobs = append(jobs, syncJob{l: l, s: s, hd: s.pin, changes: s.changes, cuts: s.cuts, end: s.written})
	}
	dirs := l.dirtyDir
	if l.dirtyPath && len(jobs)+len(dirs) > 0 {
		dirs = slices.Clone(dirs)
		for d := l.dir; ; d = filepath.Dir(d) {
			dirs = append(dirs, d)
			if d == l.o.Root || d == filepath.Dir(d) {
				break
			}
		}
	}
	g.dirs, g.dirChanges = dirs, l.dirChanges
	return jobs, nil
}

// end notes what is durable now, unless a file or one of the directories could not be flushed.
func (g *logSync) end(jobs []syncJob, failed map[string]error) error {
	l, dirs := g.l, g.dirs
	var err error
	for i := range jobs {
		if jobs[i].err != nil {
			err = l.fail(jobs[i].err)
		}
	}
	for _, d := range dirs {
		if failed[d] != nil {
			err = l.fail(failed[d])
		}
	}
	var used, unpin []*handle
	l.mu.Lock()
	err = cmp.Or(err, l.fatal) // another flush may have consumed the error of this one's data
	for i := range jobs {
		j := &jobs[i]
		if j.hd != nil {
			used = append(used, j.hd)
		}
		if err != nil {
			continue
		}
		s := j.s
		s.flushed = max(s.flushed, j.changes)
		if s.cuts == j.cuts {
			s.durable = max(s.durable, j.end)
		}
		if s.flushed == s.changes {
			if s.pin != nil {
				unpin = append(unpin, s.pin)
				s.pin = nil
			}
			l.dirty = slices.DeleteFunc(l.dirty, func(d *seg) bool { return d == s })
		}
	}
	if err != nil { // nothing is flushed any more, nor written
		unpin = l.takePins()
	}
	if err == nil && len(dirs) > 0 && l.dirChanges == g.dirChanges {
		l.dirtyPath, l.dirtyDir = false, nil
	}
	l.mu.Unlock()
	for _, hd := range used {
		l.o.Handles.release(hd)
	}
	for _, hd := range unpin {
		l.o.Handles.unpin(hd)
	}
	return err
}

// takePins gives what keeps the log's files open; l.mu is held. The caller unpins them without it, since that may close files.
func (l *Log) takePins() (pins []*handle) {
	for _, s := range l.dirty {
		if s.pin != nil {
			pins = append(pins, s.pin)
			s.pin = nil
		}
	}
	return pins
}

// atOnce does n things on a few goroutines and waits for them.
func atOnce(n, parallel int, do func(i int)) {
	if n <= 1 || parallel <= 1 {
		for i := range n {
			do(i)
		}
		return
	}
	var wg sync.WaitGroup
	var next atomic.Int64
	for range min(parallel, n) {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
				do(i - 1)
			}
		})
	}
	wg.Wait()
}
