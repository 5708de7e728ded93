package segment

import (
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// evictingFS records what leaves the page cache.
type evictingFS struct {
	vfs.FS
	t *testing.T

	mu               sync.Mutex
	failure          error // of the next wait
	written, evicted int64 // positions
}

type evictingFile struct {
	vfs.File
	fs *evictingFS
}

func (fs *evictingFS) OpenFile(name string, flag int) (vfs.File, error) {
	file, err := fs.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return evictingFile{file, fs}, nil
}

func (f evictingFile) AwaitWriteback(off, n int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	err := f.fs.failure
	f.fs.failure = nil
	f.fs.written = off + n
	return err
}

func (f evictingFile) DropCache(off, n int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if off%vfs.MaxFolio != 0 || off+n > f.fs.written {
		f.fs.t.Errorf("evicted %d bytes at %d, with %d written", n, off, f.fs.written)
	}
	f.fs.evicted = off + n
	return nil
}

func TestOnlyUnreadStandbyLogsLeaveThePageCache(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		fs := &evictingFS{FS: vfs.NewMem(1), t: t}
		o := Options{Group: testGroup, Cache: NewCache(4 * writebackChunk), Writeback: NewWriteback()}
		stop := make(chan struct{})
		var running sync.WaitGroup
		running.Go(func() { o.Writeback.Run(stop) })
		defer running.Wait()
		defer close(stop)
		l, _, err := List(fs, testDir).Open(o, 0)
		if err != nil {
			t.Fatal(err)
		}
		body := make([]byte, writebackChunk)
		appendChunks := func(standby bool, n int) (evicted int64) {
			for range n {
				l.SetStandby(standby)
				putIn(t, l, record.Entry{Index: l.LastIndex() + 1, Term: 1, Data: recordtest.Batch(l.NextOffset(), 1, body)})
				time.Sleep(time.Second) // virtual, and longer than all pauses
			}
			fs.mu.Lock()
			defer fs.mu.Unlock()
			return fs.evicted
		}
		expect := func(what string, standby, evicts bool) {
			t.Helper()
			before := appendChunks(standby, 1) // its request completes the previous one
			after := appendChunks(standby, 2)
			if after > before != evicts {
				t.Errorf("%s: the evicted range grew from %d to %d bytes", what, before, after)
			}
		}
		appendChunks(false, 4)
		expect("a leader", false, false)
		expect("a follower", true, true)

		var view reader.View
		err = l.View(&view, 0, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		view.Release()
		expect("a follower with a consumer", true, false)
		appendChunks(true, 2)
		expect("a follower whose consumer has left", true, true)

		fs.mu.Lock()
		fs.failure = syscall.EIO
		fs.mu.Unlock()
		expect("after a write error", true, false)
		time.Sleep(evictionPause) // virtual
		expect("long after it", true, true)
		expect("a new leader", false, false)

		other, _, err := List(fs, testDir+"2").Open(o, 0)
		if err != nil {
			t.Fatal(err)
		}
		_ = other.fail(syscall.EIO)
		expect("after a failed flush", true, false)
	})
}
