package objstore

import (
	"context"
	"crypto/md5"
	"io"
	"iter"
	"slices"

	"golang.org/x/sync/semaphore"
)

const (
	// maxCalls bounds the concurrent requests, and so the threads that a hung file system can block.
	maxCalls = 512
	// downloadChunk is how far a download runs ahead of its reader.
	downloadChunk = 128 << 10
)

// interruptible runs the requests of a store that can block in the kernel on goroutines of their own. A caller returns when its context
// ends; the goroutine ends when the kernel releases it.
type interruptible struct {
	Store

	calls *semaphore.Weighted
}

func newInterruptible(s Store) Store { return interruptible{s, semaphore.NewWeighted(maxCalls)} }

// start drops a call whose context ends before its turn.
func (s interruptible) start(ctx context.Context, call func()) {
	if s.calls.Acquire(ctx, 1) == nil {
		go func() {
			defer s.calls.Release(1)
			call()
		}()
	}
}

// await starts a call, and returns the one result that it sends.
func (s interruptible) await(ctx context.Context, call func(result chan<- error)) error {
	result := make(chan error, 1)
	s.start(ctx, func() { call(result) })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s interruptible) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	return s.await(ctx, func(result chan<- error) { result <- s.Store.Put(ctx, name, content, size, sum) })
}

func (s interruptible) Delete(ctx context.Context, names []string) error {
	names = slices.Clone(names)
	return s.await(ctx, func(result chan<- error) { result <- s.Store.Delete(ctx, names) })
}

// Open copies through a pipe, so that an abandoned read cannot write to its caller's buffer.
func (s interruptible) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	r, w := io.Pipe()
	err := s.await(ctx, func(opened chan<- error) {
		body, err := s.Store.Open(ctx, name, offset, length)
		if opened <- err; err != nil {
			return
		}
		defer body.Close()
		defer context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })()
		_, err = io.CopyBuffer(w, body, make([]byte, downloadChunk))
		w.CloseWithError(err)
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (s interruptible) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	type entry struct {
		object Object
		err    error
	}
	return func(yield func(Object, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		entries := make(chan entry) // closed only after a complete listing
		s.start(ctx, func() {
			for object, err := range s.Store.List(ctx, prefix) {
				select {
				case entries <- entry{object, err}:
				case <-ctx.Done():
					return
				}
			}
			close(entries)
		})
		for {
			select {
			case e, more := <-entries:
				if !more || !yield(e.object, e.err) || e.err != nil {
					return
				}
			case <-ctx.Done():
				yield(Object{}, ctx.Err())
				return
			}
		}
	}
}
