// Package simstore is an in-memory object store with latency, limited bandwidth and faults, for tests and benchmarks. It starts no
// goroutine, and works in virtual and in real time.
package simstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/objstore"
)

// Store implements [objstore.Store]. Its other methods act at once, whatever the faults.
type Store struct {
	mu      sync.Mutex
	objects map[string][]byte // a content is never modified
	deleted []string
	counts  [opCount]int
	faults  Faults
	changed chan struct{} // closed when faults is replaced
	random  *rand.Rand
	late    []lateWrite
}

var _ objstore.Store = (*Store)(nil)

// New returns an empty store without latency or faults. In virtual time it must be called inside the bubble.
func New() *Store { return NewSeeded(0) }

// NewSeeded is New with a seed for the random faults.
func NewSeeded(seed uint64) *Store {
	return &Store{objects: map[string][]byte{}, changed: make(chan struct{}), random: rand.New(rand.NewPCG(seed, 0))}
}

func (s *Store) String() string { return "simulated" }

// Put implements [objstore.Store].
func (s *Store) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	faults, err := s.admit(ctx, Put, name)
	if err != nil {
		return err
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(pace(ctx, io.NewSectionReader(content, 0, size), faults.Bandwidth), data); err != nil {
		return err
	}
	if md5.Sum(data) != sum {
		return errors.New("the content does not match its MD5")
	}
	return s.write(func() { s.objects[name] = data })
}

// Open implements [objstore.Store].
func (s *Store) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	faults, err := s.admit(ctx, Get, name)
	if err != nil {
		return nil, err
	}
	data := s.Content(name)
	switch {
	case data == nil:
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	case offset+length > int64(len(data)):
		return nil, fmt.Errorf("%s: %w", name, io.ErrUnexpectedEOF)
	case length != objstore.ToEnd:
		data = data[offset : offset+length]
	}
	var body io.Reader = bytes.NewReader(data)
	if s.happens(faults.BrokenReads) {
		body = io.MultiReader(bytes.NewReader(data[:len(data)/2]), readerFunc(func([]byte) (int, error) { return 0, ErrInjected }))
	}
	return io.NopCloser(pace(ctx, body, faults.Bandwidth)), nil
}

// List implements [objstore.Store].
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		faults, err := s.admit(ctx, List, prefix)
		if err == nil {
			names := s.Names(prefix)
			if s.happens(faults.BrokenReads) {
				names, err = names[:len(names)/2], ErrInjected
			}
			for _, name := range names {
				data := s.Content(name)
				if data != nil && strings.HasPrefix(name, prefix) && !yield(objstore.Object{Name: name, Size: int64(len(data))}, nil) {
					return
				}
			}
		}
		if err != nil {
			yield(objstore.Object{}, err)
		}
	}
}

// Delete implements [objstore.Store].
func (s *Store) Delete(ctx context.Context, names []string) error {
	if _, err := s.admit(ctx, Delete, names...); err != nil {
		return err
	}
	names = slices.Clone(names)
	return s.write(func() {
		for _, name := range names {
			delete(s.objects, name)
		}
		s.deleted = append(s.deleted, names...)
	})
}

// Names returns the sorted names that contain a text, such as "/data/".
func (s *Store) Names(containing string) (names []string) {
	defer s.lock()()
	for name := range s.objects {
		if strings.Contains(name, containing) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Content returns an object, which must not be modified, or nil if it does not exist.
func (s *Store) Content(name string) []byte {
	defer s.lock()()
	return s.objects[name]
}

// Restore stores an object, typically the result of Lose or Corrupt.
func (s *Store) Restore(name string, content []byte) {
	defer s.lock()()
	s.objects[name] = append([]byte{}, content...)
}

// Lose removes an object, as a lifecycle rule would, and returns its content.
func (s *Store) Lose(name string) []byte {
	defer s.lock()()
	content := s.objects[name]
	delete(s.objects, name)
	return content
}

// Corrupt inverts the byte at a position, modulo the object's size, and returns the previous content.
func (s *Store) Corrupt(name string, position int) []byte {
	defer s.lock()()
	content := s.objects[name]
	if len(content) > 0 {
		s.objects[name] = slices.Clone(content)
		s.objects[name][position%len(content)] ^= 0xff
	}
	return content
}

// Deleted returns the names of all Delete requests that have taken effect, oldest first.
func (s *Store) Deleted() []string {
	defer s.lock()()
	return slices.Clone(s.deleted)
}

// Requests returns the number of requests of a kind so far, including failed ones.
func (s *Store) Requests(op Op) int {
	defer s.lock()()
	return s.counts[op]
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// pace limits a transfer to a number of bytes per second since its start; 0 = unlimited.
func pace(ctx context.Context, r io.Reader, bandwidth int64) io.Reader {
	due := time.Now()
	return readerFunc(func(b []byte) (int, error) {
		n, err := r.Read(b)
		if bandwidth > 0 {
			due = due.Add(time.Duration(n) * time.Second / time.Duration(bandwidth))
			clock.Sleep(ctx, time.Until(due))
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return n, err
	})
}
