package tier

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/whippetmq/whippet/objstore"
)

// StallTimeout is how long a transfer may make no progress.
const StallTimeout = 30 * time.Second

// ErrStalled ends a transfer after StallTimeout.
var ErrStalled = errors.New("the object store does not respond")

// Download calls read with a context that ends when the store stops sending. The error is then ErrStalled.
func Download(ctx context.Context, from objstore.Store, read func(context.Context, objstore.Store) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(StallTimeout, func() { cancel(ErrStalled) })
	defer stalled.Stop()
	if err := read(ctx, watchedStore{from, stalled}); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// watchedStore resets a timer whenever a download makes progress.
type watchedStore struct {
	objstore.Store

	stalled *time.Timer
}

func (s watchedStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	body, err := s.Store.Open(ctx, name, offset, length)
	if err != nil {
		return nil, err
	}
	return watchedBody{body, s.stalled}, nil
}

type watchedBody struct {
	io.ReadCloser

	stalled *time.Timer
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.stalled.Reset(StallTimeout)
	return b.ReadCloser.Read(p)
}
