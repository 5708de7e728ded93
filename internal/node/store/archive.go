package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// copyFromObject is the partition's [replica.GroupConfig.Archive]. An object begins with the bytes of its segment.
func (p *Partition) copyFromObject(ctx context.Context, d *segment.CorruptRange, to io.Writer) error {
	m := p.machine.Manifest()
	if m.End() <= d.BaseOffset || m.Generation != d.Generation {
		return replica.ErrNoCopy
	}
	o := m.Objects[m.Find(d.BaseOffset)]
	if o.Base != d.BaseOffset || d.To > int64(o.Size) {
		return replica.ErrNoCopy
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(storeTimeout, func() { cancel(errStoreStalled) })
	defer stalled.Stop()
	body, err := watchedStore{p.store.Bucket(), stalled}.Open(ctx, m.Name(p.id, o).String(), d.From, d.To-d.From)
	if err == nil {
		defer body.Close()
		_, err = io.Copy(to, body)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return replica.ErrNoCopy
	case err != nil:
		return fmt.Errorf("from the object store: %w", cmp.Or(context.Cause(ctx), err))
	}
	return nil
}
