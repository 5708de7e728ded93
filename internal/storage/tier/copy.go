package tier

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/objstore"
)

const concurrentCopies = 4

// Copy gives the objects of a run the names under which a new partition imports them. It skips those that an earlier attempt has
// copied, and sets its own deadlines. progress may be nil, and is called concurrently for each object that is in place.
func Copy(ctx context.Context, from Source, to *Bucket, run Run, id group.ID, progress func(Object)) error {
	sizes := map[string]int64{}
	if err := Walk(ctx, to, groupPrefix(id), func(o objstore.Object) { sizes[o.Name] = o.Size }); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentCopies)
	for _, o := range run.Objects {
		g.Go(func() error {
			if name := (Run{Group: id, Epoch: ImportEpoch}).name(o).String(); sizes[name] != int64(o.Size) {
				if err := copyObject(ctx, from, run.name(o).String(), to, name, o); err != nil {
					return fmt.Errorf("copy the object with offsets %d to %d: %w", o.Base, o.Next-1, err)
				}
			}
			if progress != nil {
				progress(o)
			}
			return nil
		})
	}
	return g.Wait()
}

// copyObject has the store make the copy if it can, and reads the footer back.
func copyObject(ctx context.Context, from Source, original string, to *Bucket, name string, o Object) error {
	ctx, cancel := context.WithTimeout(ctx, transferTime(int64(o.Size)))
	defer cancel()
	source, sourcePrefix := from.root()
	target, targetPrefix := to.root()
	err := errors.ErrUnsupported
	if copier, ok := target.(objstore.Copier); ok {
		err = copier.Copy(ctx, targetPrefix+name, source, sourcePrefix+original)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		size := int64(o.Size)
		open := func(pos int64) (io.ReadCloser, error) { return from.Open(ctx, original, pos, size-pos) }
		err = relay(ctx, &objectReader{open: open}, size, to, name)
	}
	if err != nil {
		return err
	}
	return VerifyObject(ctx, to, name, o, false)
}

// relay downloads an object twice, because Put needs its checksum first and it may not fit into memory.
func relay(ctx context.Context, r *objectReader, size int64, to *Bucket, name string) error {
	defer r.close()
	sum := md5.New()
	if _, err := io.CopyN(sum, io.NewSectionReader(r, 0, size), size); err != nil {
		return err
	}
	return to.Put(ctx, name, io.NewSectionReader(r, 0, size), size, [md5.Size]byte(sum.Sum(nil)))
}

// objectReader is an io.ReaderAt that serves consecutive reads from one download.
type objectReader struct {
	open func(pos int64) (io.ReadCloser, error)

	mu   sync.Mutex // a canceled Put may still be reading
	body io.ReadCloser
	pos  int64
}

func (r *objectReader) ReadAt(p []byte, pos int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.body == nil || pos != r.pos {
		r.endDownload()
		body, err := r.open(pos)
		if err != nil {
			return 0, err
		}
		r.body = body
	}
	n, err := io.ReadFull(r.body, p)
	r.pos = pos + int64(n)
	return n, err
}

func (r *objectReader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endDownload()
}

func (r *objectReader) endDownload() {
	if r.body != nil {
		_ = r.body.Close() // it was only read
		r.body = nil
	}
}
