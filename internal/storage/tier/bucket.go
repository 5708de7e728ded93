package tier

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"

	"github.com/whippetmq/whippet/objstore"
)

// ErrNoMarker means that a location is reachable, but is not the cluster's store.
var ErrNoMarker = errors.New("the store's marker is missing")

const markerContent = "Whippet's tiered storage. Nodes use this location only while this object exists.\n"

// Identity tells a cluster's store from any other location.
type Identity struct {
	Cluster [16]byte
	Store   uint64 // random; 0 until all nodes have read the marker
}

func (id Identity) prefix() string { return fmt.Sprintf("%x/", id.Cluster) }

// Marker returns the marker's name in the store. The id is part of the name, so a deposed leader's late write cannot replace it.
func (id Identity) Marker() string { return fmt.Sprintf("%sstore-%016x", id.prefix(), id.Store) }

// Bucket is a cluster's part of an object store, with names relative to its prefix. A location without the cluster's marker, such as
// an empty mount point, counts as down: it takes no uploads, has no listing, and no object is reported as missing from it.
type Bucket struct {
	routing

	store    meteredStore
	identity func() Identity
	losses   Losses
}

var _ objstore.Store = (*Bucket)(nil)

// NewBucket returns a bucket that calls identity for each request.
func NewBucket(store objstore.Store, identity func() Identity) *Bucket {
	return &Bucket{
		store: meteredStore{Store: store}, identity: identity,
		routing: routing{doubts: make(chan struct{}, 1), awaiting: map[*context.CancelFunc]struct{}{}},
		losses:  Losses{added: make(chan struct{}, 1), names: map[Name]struct{}{}},
	}
}

// Location returns the location of the whole store.
func (b *Bucket) Location() string { return b.store.String() }

func (b *Bucket) String() string { return fmt.Sprintf("%s/%x", b.Location(), b.identity().Cluster) }

// WriteMarker creates a marker.
func (b *Bucket) WriteMarker(ctx context.Context, id Identity) error {
	return objstore.Write(ctx, &b.store, id.Marker(), []byte(markerContent))
}

// DeleteMarker deletes a marker that the cluster has not adopted.
func (b *Bucket) DeleteMarker(ctx context.Context, id Identity) error {
	return b.store.Delete(ctx, []string{id.Marker()})
}

// CheckMarker reads a marker. Its error never matches fs.ErrNotExist.
func (b *Bucket) CheckMarker(ctx context.Context, id Identity) error {
	err := objstore.Read(ctx, &b.store, id.Marker(), 0, make([]byte, 1))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s has no %s", ErrNoMarker, b.Location(), id.Marker())
	}
	return err
}

// Empty reports whether the location is known to have no object of the cluster, not even a marker.
func (b *Bucket) Empty(ctx context.Context) (bool, error) {
	for _, err := range b.store.List(ctx, b.identity().prefix()) {
		return false, err
	}
	return true, nil
}

func (b *Bucket) checkAvailable(ctx context.Context, id Identity) (err error) {
	defer b.watchRead()(&err)
	err = b.CheckMarker(ctx, id)
	if errors.Is(err, ErrNoMarker) {
		return fmt.Errorf("%w: check tiered.location and its volume, or run `whippet tier claim` if the marker was deleted", err)
	}
	return err
}

func (b *Bucket) putDirectly(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	id := b.identity()
	if err := b.checkAvailable(ctx, id); err != nil {
		return err
	}
	return b.store.Put(ctx, id.prefix()+name, content, size, sum)
}

func (b *Bucket) openDirectly(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	id := b.identity()
	body, err := b.store.Open(ctx, id.prefix()+name, offset, length)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cmp.Or(b.checkAvailable(ctx, id), err)
	}
	return body, err
}

// List implements [objstore.Store].
func (b *Bucket) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		id := b.identity()
		if err := b.checkAvailable(ctx, id); err != nil {
			yield(objstore.Object{}, err)
			return
		}
		b.WithoutMarker().List(ctx, prefix)(yield)
	}
}

// WithoutMarker returns the bucket with a List that does not require the marker. Its result is no evidence of a loss.
func (b *Bucket) WithoutMarker() objstore.Store { return unmarkedBucket{b} }

type unmarkedBucket struct{ *Bucket }

func (b unmarkedBucket) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		root := b.identity().prefix()
		for object, err := range b.store.List(ctx, root+prefix) {
			if object.Name = strings.TrimPrefix(object.Name, root); !yield(object, err) {
				return
			}
		}
	}
}

// Delete implements [objstore.Store].
func (b *Bucket) Delete(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	root, full := b.identity().prefix(), make([]string, len(names))
	for i, name := range names {
		full[i] = root + name
	}
	return b.store.Delete(ctx, full)
}
