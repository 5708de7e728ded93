package tier

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/objstore"
)

// sourceTimeout is how long a small request of an import, or a page of a listing, may take.
const sourceTimeout = time.Minute

// Source is read-only access to a cluster's part of a store: a [*Bucket] or an [Archive].
type Source interface {
	Lister
	Opener

	// root returns the whole store, and the cluster's prefix in it.
	root() (objstore.Store, string)
}

// Opener is the part of [objstore.Store] that reads.
type Opener interface {
	Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
}

// Lister is the part of [objstore.Store] that lists.
type Lister interface {
	List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error]
}

func (b *Bucket) root() (objstore.Store, string) { return b.store.Store, b.identity().prefix() }

// Archive is what another cluster has left in a store. It needs no marker.
type Archive struct {
	store  objstore.Store
	prefix string
}

// NewArchive returns the objects of a cluster, whose id is in hexadecimal.
func NewArchive(store objstore.Store, cluster string) Archive { return Archive{store, cluster + "/"} }

func (a Archive) root() (objstore.Store, string) { return a.store, a.prefix }

// Open is [objstore.Store.Open].
func (a Archive) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return a.store.Open(ctx, a.prefix+name, offset, length)
}

// List is [objstore.Store.List].
func (a Archive) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		for object, err := range a.store.List(ctx, a.prefix+prefix) {
			if object.Name = strings.TrimPrefix(object.Name, a.prefix); !yield(object, err) {
				return
			}
		}
	}
}

// WithoutAbandoned returns a source that does not list the point's abandoned objects. p may be nil.
func (p *Point) WithoutAbandoned(source Source) Source {
	if p == nil {
		return source
	}
	return filteredSource{source, p.Abandoned}
}

type filteredSource struct {
	Source

	hidden []string // sorted
}

func (s filteredSource) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		for object, err := range s.Source.List(ctx, prefix) {
			if _, hidden := slices.BinarySearch(s.hidden, object.Name); (err != nil || !hidden) && !yield(object, err) {
				return
			}
		}
	}
}

// Walk visits the objects under a prefix, and fails if the listing stalls.
func Walk(ctx context.Context, store Lister, prefix string, visit func(objstore.Object)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(sourceTimeout, func() { cancel(errors.New("the listing of the object store has stalled")) })
	defer stall.Stop()
	for object, err := range store.List(ctx, prefix) {
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		visit(object)
		stall.Reset(sourceTimeout)
	}
	return nil
}

// transferTime is the deadline for moving some bytes, which allows for a slow link.
func transferTime(size int64) time.Duration {
	const minRate = 256 << 10 // bytes per second
	return sourceTimeout + time.Duration(size/minRate)*time.Second
}

// ReadRange returns length bytes of an object. It sets its own deadline.
func ReadRange(ctx context.Context, source Opener, name string, offset, length int64) ([]byte, error) {
	if length == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, transferTime(length))
	defer cancel()
	body, err := source.Open(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	b := make([]byte, length)
	_, err = io.ReadFull(body, b)
	return b, err
}
