package store

import (
	"context"
	"errors"
	"path"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// GiveUpObject puts a stored placeholder into the manifest, on the primary. It is idempotent, and returns when a quorum has flushed the
// change. wire.ErrInvalidOffset means that the partition no longer has the lost object.
func (p *Partition) GiveUpObject(ctx context.Context, lost tier.Name, placeholder tier.Object) error {
	c := &partition.TierChange{Op: partition.TierGiveUp, Generation: lost.Generation, Epoch: lost.Epoch, Object: placeholder}
	switch err := p.commitTierChange(ctx, c); {
	case errors.Is(err, partition.ErrStaleChange):
		return wire.ErrInvalidOffset
	case err != nil:
		return err
	case p.flushQuorum(ctx) != nil:
		return wire.ErrTransientNotAccepted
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
