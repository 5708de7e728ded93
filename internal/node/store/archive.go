package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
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
	err := tier.Download(ctx, p.store.Bucket(), func(ctx context.Context, from objstore.Store) error {
		body, err := from.Open(ctx, m.Name(p.id, o).String(), d.From, d.To-d.From)
		if err == nil {
			defer body.Close()
			_, err = io.Copy(to, body)
		}
		return err
	})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return replica.ErrNoCopy
	case err != nil:
		return fmt.Errorf("from the object store: %w", err)
	}
	return nil
}

// FindSegment returns the path of a file on this node from which an object was or could have been made, or "". It also searches the logs
// of stopped, quarantined and superseded replicas.
func (s *Store) FindSegment(ref metadata.GroupRef, object tier.Name) (string, error) {
	parent := path.Dir(relativeDir(Incarnation{GroupRef: ref}))
	listed := segment.List(s.cfg.FS, path.Join(s.cfg.Dir, parent))
	for _, e := range listed.Entries {
		i, ok := parseDir(path.Join(parent, e.Name))
		if !ok || i.GroupRef != ref {
			continue
		}
		for _, dir := range []segment.Dir{s.listLog(i), s.listQuarantine(i)} {
			if file, err := dir.SegmentAt(object.Generation, object.Base); file != "" || err != nil {
				return file, err
			}
		}
	}
	return "", listed.Err
}
