package backup

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
)

const (
	downloadAttempts = 5
	// maxS3Backoff is long, because a backup would rather wait than start again.
	maxS3Backoff = 20 * time.Second
)

// bucket is a store in S3 or in a compatible service.
type bucket struct{ objects *s3.Store }

// openBucket opens s3://BUCKET/PREFIX. It loads the credentials, so that their errors come before any work.
func openBucket(location string, o s3.Options) (Store, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	store, err := s3.Open(ctx, location, o)
	if err == nil {
		err = store.LoadCredentials(ctx)
	}
	if err != nil {
		return nil, err
	}
	return bucket{store}, nil
}

// Lock does nothing: not every S3-compatible service has conditional writes.
func (b bucket) Lock() (io.Closer, error) { return noLock, nil }

func (b bucket) String() string { return b.objects.String() }

func (b bucket) Put(ctx context.Context, name string, content []byte) error {
	return objstore.Write(ctx, b.objects, name, content)
}

// Get repeats a download that breaks off: the store's retries end with the response header.
func (b bucket) Get(ctx context.Context, name string) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		body, err := b.objects.Open(ctx, name, 0, objstore.ToEnd)
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(body)
		_ = body.Close() // it was only read
		if err == nil {
			return content, nil
		}
		if attempt == downloadAttempts {
			return nil, fmt.Errorf("%s/%s: download: %w", b, name, err)
		}
	}
}

func (b bucket) List(ctx context.Context, below string) (map[string]int64, error) {
	return listSizes(ctx, b, below)
}

func (b bucket) Walk(ctx context.Context, below string, visit func(objstore.Object) error) error {
	for object, err := range b.objects.List(ctx, below+"/") {
		if err == nil {
			err = visit(object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b bucket) Stat(ctx context.Context, name string) (s3.ObjectInfo, error) {
	return b.objects.Stat(ctx, name)
}

// Rename deletes first, so that it changes nothing if the object is locked.
func (b bucket) Rename(ctx context.Context, from, to string) error {
	content, err := b.Get(ctx, from)
	if err != nil {
		return err
	}
	if err := b.Delete(ctx, []string{from}); err != nil {
		return err
	}
	return putOnce(ctx, b, to, content)
}

func (b bucket) Delete(ctx context.Context, names []string) error {
	err := b.objects.Delete(ctx, names)
	if err != nil && strings.Contains(err.Error(), "AccessDenied") { // package s3 reports the code only as text
		return fmt.Errorf("deleting needs the permission s3:DeleteObject: %w", err)
	}
	return err
}
