package segment

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// pacedFS records the writeback requests. A request completes when the test says so.
type pacedFS struct {
	vfs.FS
	t        *testing.T
	complete chan struct{}

	started  map[string]int64 // by file: the end of the requests
	inFlight int64
}

type pacedFile struct {
	vfs.File
	fs      *pacedFS
	name    string
	written bool
}

func (f *pacedFS) OpenFile(name string, flag int) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &pacedFile{File: file, fs: f, name: name}, nil
}

func (f *pacedFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	f.written = true
	return f.File.WritevAt(bufs, off)
}

func (f *pacedFile) StartWriteback(off, n int64) error {
	fs := f.fs
	if off != fs.started[f.name] {
		fs.t.Errorf("%s: request at %d, the previous one ended at %d", f.name, off, fs.started[f.name])
	}
	fs.started[f.name] = off + n
	if fs.inFlight += n; fs.inFlight > writebackChunk {
		fs.t.Errorf("%d bytes are in flight", fs.inFlight)
	}
	return nil
}

func (f *pacedFile) AwaitWriteback(_, n int64) error {
	if f.written {
		f.fs.t.Error("waiting on the log's descriptor hides write errors from its next flush")
	}
	<-f.fs.complete
	f.fs.inFlight -= n
	return nil
}

// TestWriteback: one request is in flight, each chunk is requested once and in order, and a stalled device does not block appends.
func TestWriteback(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		fs := &pacedFS{FS: vfs.NewMem(1), t: t, complete: make(chan struct{}), started: map[string]int64{}}
		o := Options{Group: testGroup, Handles: NewHandles(8, 1<<20), Writeback: NewWriteback()}
		stop := make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() { o.Writeback.Run(stop) })
		var logs []*Log
		for i, size := range []int64{2 * writebackChunk, writebackTurn + writebackChunk, writebackChunk / 2} {
			l, _, err := List(fs, fmt.Sprint(testDir, i)).Open(o, 0)
			if err != nil {
				t.Fatal(err)
			}
			for body := make([]byte, 600<<10); l.Extent().Bytes < size; {
				putIn(t, l, record.Entry{Index: l.LastIndex() + 1, Term: 1, Data: recordtest.Batch(l.NextOffset(), 1, body)})
			}
			logs = append(logs, l)
		}
		time.Sleep(time.Second) // virtual, and longer than all pauses
		synctest.Wait()
		if fs.inFlight != writebackChunk {
			t.Errorf("%d bytes are in flight on a stalled device, want one chunk", fs.inFlight)
		}
		close(fs.complete)
		time.Sleep(time.Second) // virtual, and longer than all pauses
		synctest.Wait()
		close(stop)
		wg.Wait()
		for _, l := range logs {
			s := l.Segments()[0]
			if left := s.FileBytes - fs.started[s.File]; left <= 0 || left >= writebackChunk {
				t.Errorf("%s: requested %d of %d bytes", s.File, fs.started[s.File], s.FileBytes)
			}
		}
	})
}

func TestWritebackQueueIsBounded(t *testing.T) {
	b := NewWriteback()
	for i := range writebackQueue + 1 {
		if got := b.add(dirtyRange{path: fmt.Sprint(i), to: writebackChunk}); got != (i < writebackQueue) {
			t.Fatalf("file %d: accepted = %v", i, got)
		}
	}
	if !b.add(dirtyRange{path: "0", from: writebackChunk, to: 2 * writebackChunk}) {
		t.Error("the range of a waiting file was not extended")
	}
}
