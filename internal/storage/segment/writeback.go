package segment

import (
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

const (
	// writebackChunk is the size of a request to the device, of which one is in flight. An append that needs the file or the processor
	// meanwhile waits for no more than that.
	writebackChunk = 1 << 20
	// writebackPause is the least time between starting a request and waiting for it. The wait is a system call, which keeps one of Go's
	// processors from serving clients, so the request should be complete by then.
	writebackPause = time.Millisecond
	// writebackTurn is the most that is written of a file before the next file's turn.
	writebackTurn = 8 << 20
	// writebackQueue is how many files may wait.
	writebackQueue = 1024
	// evictionPause is how long nothing is evicted after a write error. The page cache may then have the only copy of some records, which
	// their log restores once its next flush has reported the error.
	evictionPause = 5 * time.Minute
)

// Writeback paces the writing of a device's dirty segment pages. It keeps a small, constant amount in flight, which bounds dirty memory
// and the next flush without the bursts that make evenly loaded replicas stall at the same moment. It makes nothing durable. Appends
// never wait for it: what it cannot keep up with is left to the kernel and to the next flush.
//
// It also evicts the written pages of logs that nobody reads; see [Log.SetStandby].
type Writeback struct {
	wake     chan struct{} // capacity 1
	inFlight dirtyRange    // begins with the chunk that was started last. Owned by Run

	failedAt atomic.Pointer[time.Time] // of the last write error, or nil

	mu    sync.Mutex
	queue []*dirtyRange // in the order of their turns
	files map[string]*dirtyRange
}

// dirtyRange is a part of a file whose writeback has not been started.
type dirtyRange struct {
	fs       vfs.FS
	path     string
	from, to int64
	evict    bool // from the page cache, once it is written
}

// NewWriteback returns a pacer. It does nothing until Run is called.
func NewWriteback() *Writeback {
	return &Writeback{wake: make(chan struct{}, 1), files: map[string]*dirtyRange{}}
}

// Run works until stop is closed.
func (b *Writeback) Run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-b.wake:
			if r, ok := b.nextTurn(); ok {
				b.write(r)
				b.signal()
			}
		}
	}
}

func (b *Writeback) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// add queues a range, or extends the one that waits for the same file. It reports false if the queue is full.
func (b *Writeback) add(r dirtyRange) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch waiting := b.files[r.path]; {
	case waiting != nil:
		r.from = min(waiting.from, r.from)
		*waiting = r
	case len(b.queue) == writebackQueue:
		return false
	default:
		queued := r
		b.files[r.path], b.queue = &queued, append(b.queue, &queued)
		b.signal()
	}
	return true
}

func (b *Writeback) nextTurn() (turn dirtyRange, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 0 {
		return turn, false
	}
	r := b.queue[0]
	b.queue = b.queue[1:]
	turn = *r
	turn.to = min(r.to, r.from+writebackTurn)
	if r.from = turn.to; r.from < r.to {
		b.queue = append(b.queue, r)
	} else {
		delete(b.files, r.path)
	}
	return turn, true
}

// write starts each chunk of a range once the device has the previous one.
func (b *Writeback) write(r dirtyRange) {
	for ; r.from < r.to; r.from += writebackChunk {
		if b.inFlight.fs != nil {
			b.inFlight.onFirstChunk(b.finish)
		}
		if b.inFlight = r; !r.onFirstChunk(vfs.File.StartWriteback) {
			return
		}
		time.Sleep(writebackPause)
	}
}

// noteFailure pauses evictions. Logs call it too, since the kernel hides from the pacer an error that a flush has reported. b may be nil.
func (b *Writeback) noteFailure() {
	if b != nil {
		b.failedAt.Store(new(time.Now()))
	}
}

// finish waits for the chunk in flight, and evicts it if its range asks for that.
func (b *Writeback) finish(f vfs.File, off, n int64) error {
	err := f.AwaitWriteback(off, n)
	if err != nil {
		b.noteFailure()
	}
	failedAt := b.failedAt.Load()
	if !b.inFlight.evict || failedAt != nil && time.Since(*failedAt) < evictionPause {
		return err
	}
	start := off &^ (vfs.MaxFolio - 1)
	return f.DropCache(start, off+n-start)
}

// onFirstChunk reports whether an operation succeeded. It opens the file itself, because waiting consumes a write error of the descriptor,
// and the log's next flush must still see it. That flush also reports the errors that are ignored here.
func (r dirtyRange) onFirstChunk(operation func(f vfs.File, off, n int64) error) bool {
	f, err := r.fs.OpenFile(r.path, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer f.Close()
	return operation(f, r.from, writebackChunk) == nil
}

// SetStandby says whether the log is only kept for a failover. While such a log has no reader, its pages leave the page cache once they are
// written, so that the memory serves the logs that are read. Owner.
func (l *Log) SetStandby(standby bool) { l.evictsPages.Store(standby && l.unread()) }

// writeBack gives the pacer the whole chunks of s before end. That excludes the page of the next write.
func (l *Log) writeBack(s *seg, end int64) {
	from, to := s.writeback&^(writebackChunk-1), end&^(writebackChunk-1)
	if b := l.o.Writeback; b != nil && from < to && b.add(dirtyRange{l.fs, s.path + logSuffix, from, to, l.evictsPages.Load()}) {
		s.writeback = to
	}
}
