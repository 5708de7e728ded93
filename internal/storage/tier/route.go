package tier

import (
	"context"
	"crypto/md5"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/objstore"
)

// slowResponse is how long a download may be without a response before the node's access to the store is in doubt.
const slowResponse = time.Second

// Route is a way to the segment objects: directly, or through another node. Its methods are those of [objstore.Store].
type Route interface {
	Put(ctx context.Context, name Name, content io.ReaderAt, size int64, sum [md5.Size]byte) error
	Open(ctx context.Context, name Name, offset, length int64) (io.ReadCloser, error)
}

// routing is the state that a Bucket shares with the goroutine that probes the store.
type routing struct {
	doubts chan struct{} // capacity 1

	mu       sync.Mutex
	relay    Route                            // nil = none
	verdict  chan struct{}                    // see SetRelay; nil = no download waits for one
	awaiting map[*context.CancelFunc]struct{} // the direct downloads without a response
}

// SetRelay diverts the uploads and ranged downloads of segment objects, including the downloads that await a response. nil ends that.
// With probing, the caller promises another call after each doubt. A failed download then waits for that call, and uses its relay.
func (r *routing) SetRelay(relay Route, probing bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.verdict != nil {
		close(r.verdict)
	}
	if r.relay, r.verdict = relay, nil; probing {
		r.verdict = make(chan struct{})
	}
	if relay != nil {
		for cancel := range r.awaiting {
			(*cancel)()
		}
	}
}

// Doubts is signaled after a request has failed or was slow. It has one receiver.
func (r *routing) Doubts() <-chan struct{} { return r.doubts }

func (r *routing) doubt() { task.Signal(r.doubts) }

func (r *routing) currentRoute() (relay Route, verdict <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.relay, r.verdict
}

// cancelOnRelay returns the function that ends the registration.
func (r *routing) cancelOnRelay(cancel context.CancelFunc) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaiting[&cancel] = struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.awaiting, &cancel)
	}
}

// watchRead returns the function that takes the result of a read that is about to start.
func (r *routing) watchRead() func(*error) {
	slow := time.AfterFunc(slowResponse, r.doubt)
	return func(err *error) {
		if slow.Stop(); *err != nil && !IsLost(*err) && !errors.Is(*err, context.Canceled) {
			r.doubt()
		}
	}
}

// Put implements [objstore.Store].
func (b *Bucket) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) (err error) {
	segment, isSegment := ParseName(name)
	if relay, _ := b.currentRoute(); relay != nil && isSegment {
		err = relay.Put(ctx, segment, content, size, sum)
	} else {
		err = b.putDirectly(ctx, name, content, size, sum)
	}
	if err != nil {
		b.doubt()
	}
	return err
}

// Open implements [objstore.Store].
func (b *Bucket) Open(ctx context.Context, name string, offset, length int64) (body io.ReadCloser, err error) {
	defer b.watchRead()(&err)
	segment, isSegment := ParseName(name)
	if !isSegment || length == objstore.ToEnd {
		return b.openDirectly(ctx, name, offset, length)
	}
	relay, _ := b.currentRoute()
	if relay == nil {
		direct, cancel := context.WithCancel(ctx)
		stop := b.cancelOnRelay(cancel)
		body, err = b.openDirectly(direct, name, offset, length)
		if stop(); err == nil {
			return cancelingBody{body, cancel}, nil
		}
		if cancel(); IsLost(err) || ctx.Err() != nil {
			return nil, err
		}
		if relay = b.awaitRelay(ctx); relay == nil {
			return nil, err
		}
	}
	return relay.Open(ctx, segment, offset, length)
}

// awaitRelay returns the relay after a direct download has failed, or nil.
func (r *routing) awaitRelay(ctx context.Context) Route {
	relay, verdict := r.currentRoute()
	if relay == nil && verdict != nil {
		r.doubt()
		select {
		case <-verdict:
			relay, _ = r.currentRoute()
		case <-ctx.Done():
		}
	}
	return relay
}

type cancelingBody struct {
	io.ReadCloser

	cancel context.CancelFunc
}

func (b cancelingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// Direct returns the route that uses no relay. A node serves others with it, so that relays form no chain.
func (b *Bucket) Direct() Route { return directRoute{b} }

type directRoute struct{ b *Bucket }

func (d directRoute) Put(ctx context.Context, name Name, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	return d.b.putDirectly(ctx, name.String(), content, size, sum)
}

func (d directRoute) Open(ctx context.Context, name Name, offset, length int64) (io.ReadCloser, error) {
	return d.b.openDirectly(ctx, name.String(), offset, length)
}
