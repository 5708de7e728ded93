package segment

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// A file with unflushed bytes stays open: the system may forget that it could not write a file that nobody has open, and a later flush
// of that file would succeed. With more such files than may be open, each write would wait for the flush of another log.
//
// The file system as a whole does not forget. Where it can be flushed as one (vfs.Volume) files are closed as they are, and the next
// flush of their log is one of the volume. These rounds are numbered, and each counts for all logs that were last changed before it
// began. A round also waits for what other programs have written, so there is none for a few logs whose files are open.

// volume is the file system of a node's logs.
type volume struct {
	fs vfs.Volume // nil = it cannot be flushed as one

	begun, done atomic.Uint64 // the newest round; done only without a failure
	failed      atomic.Bool

	mu  sync.Mutex // held during a round
	err error      // final: a failure is told once, and the next round would succeed without what was lost
}

// next is the first round that has whatever was written before the call.
func (v *volume) next() uint64 { return v.begun.Load() + 1 }

// past reports whether a round has succeeded.
func (v *volume) past(round uint64) bool { return v.done.Load() >= round }

// covers reports whether a round can make the files of a directory durable.
func (v *volume) covers(dir string) bool { return v.fs != nil && !v.failed.Load() && v.fs.Has(dir) }

// sync returns when a round that next has named is done.
func (v *volume) sync(round uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.past(round) {
		return nil
	}
	if v.err == nil {
		round = v.begun.Add(1)
		if v.err = v.fs.Sync(); v.err == nil {
			v.done.Store(round)
		} else {
			v.failed.Store(true)
		}
	}
	return v.err
}

// UseVolume lets files on v be closed before they are flushed. Call it before any log is opened; Close closes v.
func (h *Handles) UseVolume(v vfs.Volume) { h.volume.fs = v }

// ExpectFlushes says that so many files and directories of logs are about to be flushed. If they are many, a round does that for all.
func (h *Handles) ExpectFlushes(flushes int) {
	if flushes >= vfs.ManyFlushes {
		h.FlushVolume()
	}
}

// FlushVolume has a round, if the file system allows that.
func (h *Handles) FlushVolume() {
	if v := &h.volume; v.fs != nil {
		_ = v.sync(v.next()) // the logs that it concerns hear of a failure when they are flushed
	}
}

// FlushedInherited reports whether a round has made durable what earlier processes have left in a directory.
func (h *Handles) FlushedInherited(dir string) bool { return h.volume.past(1) && h.volume.fs.Has(dir) }

// limitPinnedFiles is called before l has unflushed bytes in one more file.
func (h *Handles) limitPinnedFiles(l *Log) {
	logs := slices.DeleteFunc(h.crowd(l), func(g logSync) bool { return g.l.leaveToVolume() })
	syncLogs(logs, h.Parallel) // an error is that log's, which remembers it
}

// leaveToVolume lets the log's files be closed unflushed, and reports whether that can be.
func (l *Log) leaveToVolume() bool {
	if !l.o.Handles.volume.covers(l.dir) {
		return false
	}
	l.mu.Lock()
	l.needsRound = l.inRound
	pins := l.takePins()
	l.mu.Unlock()
	for _, hd := range pins {
		l.o.Handles.unpin(hd)
	}
	return true
}

// syncByVolume reports whether a round has made durable what was written before the call; it has one when the log needs that. With an
// error nobody knows whose file it was, so it is that of every log that has closed one.
func (l *Log) syncByVolume() (bool, error) {
	v := &l.o.Handles.volume
	l.mu.RLock()
	in, needs := l.inRound, l.needsRound
	l.mu.RUnlock()
	if v.past(needs) {
		return v.past(in) && v.fs.Has(l.dir), nil
	}
	return true, v.sync(in)
}
