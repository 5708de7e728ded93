package simstore

import (
	"context"
	"crypto/md5"
	"io"
	"iter"

	"github.com/whippetmq/whippet/objstore"
)

// Link is one node's connection to a store, with faults of its own.
type Link struct {
	objstore.Store

	gate *Store // holds no objects
}

// NewLink returns a link without faults.
func NewLink(to objstore.Store) *Link { return &Link{to, New()} }

// To returns a link to another store that shares this one's faults.
func (l *Link) To(s objstore.Store) *Link { return &Link{s, l.gate} }

// SetFaults replaces the faults. Only those apply that precede a request: Latency, Down, Hang, Errors and Before.
func (l *Link) SetFaults(f Faults) { l.gate.SetFaults(f) }

// Put implements [objstore.Store].
func (l *Link) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	if _, err := l.gate.admit(ctx, Put, name); err != nil {
		return err
	}
	return l.Store.Put(ctx, name, content, size, sum)
}

// Open implements [objstore.Store].
func (l *Link) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if _, err := l.gate.admit(ctx, Get, name); err != nil {
		return nil, err
	}
	return l.Store.Open(ctx, name, offset, length)
}

// List implements [objstore.Store].
func (l *Link) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	if _, err := l.gate.admit(ctx, List, prefix); err != nil {
		return func(yield func(objstore.Object, error) bool) { yield(objstore.Object{}, err) }
	}
	return l.Store.List(ctx, prefix)
}

// Delete implements [objstore.Store].
func (l *Link) Delete(ctx context.Context, names []string) error {
	if _, err := l.gate.admit(ctx, Delete, names...); err != nil {
		return err
	}
	return l.Store.Delete(ctx, names)
}
