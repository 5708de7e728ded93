//go:build unix

package objstore

import (
	"context"
	"crypto/md5"
	"errors"
	"io"
	"iter"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// Opening a FIFO blocks in the kernel, as any call does on a hung mount.
func TestDirectoryAbandonsABlockedCall(t *testing.T) {
	root := t.TempDir()
	fifo := filepath.Join(root, "a")
	must(t, syscall.Mkfifo(fifo, fileMode))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := Directory(root).Open(ctx, "a", 0, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	writer, err := os.OpenFile(fifo, os.O_RDWR, 0)
	must(t, err)
	must(t, writer.Close())
}

// hungStore ignores contexts. It is its own download.
type hungStore struct {
	Store

	resume      chan struct{}
	calls, open atomic.Int32
}

func (s *hungStore) hang() error {
	s.calls.Add(1)
	<-s.resume
	return nil
}

func (*hungStore) String() string { return "hung" }

func (s *hungStore) Put(context.Context, string, io.ReaderAt, int64, [md5.Size]byte) error {
	return s.hang()
}

func (s *hungStore) Delete(context.Context, []string) error { return s.hang() }

func (s *hungStore) List(context.Context, string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) { yield(Object{}, s.hang()) }
}

func (s *hungStore) Open(context.Context, string, int64, int64) (io.ReadCloser, error) {
	s.open.Add(1)
	return s, nil
}

func (s *hungStore) Read(b []byte) (int, error) { return len(b), s.hang() }

func (s *hungStore) Close() error {
	s.open.Add(-1)
	return nil
}

func TestBlockedCallsAreBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		hung := &hungStore{resume: make(chan struct{})}
		s := newInterruptible(hung)
		requests := []func(context.Context) error{
			func(ctx context.Context) error { return Write(ctx, s, "a", nil) },
			func(ctx context.Context) error { return Read(ctx, s, "a", 0, make([]byte, 1)) },
			func(ctx context.Context) error { return s.Delete(ctx, nil) },
			func(ctx context.Context) (err error) {
				for _, err = range s.List(ctx, "") {
				}
				return err
			},
		}
		for i := range maxCalls + len(requests) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := requests[i%len(requests)](ctx)
			if cancel(); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		if hung.calls.Load() != maxCalls {
			t.Errorf("%d calls are blocked", hung.calls.Load())
		}
		close(hung.resume)
		for _, request := range requests {
			must(t, request(t.Context()))
		}
		if synctest.Wait(); hung.open.Load() != 0 {
			t.Errorf("%d downloads are still open", hung.open.Load())
		}
	})
}
