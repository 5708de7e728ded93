package upkeep

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// GiveUpObject puts a stored placeholder into the manifest, on the primary. It is idempotent, and returns when a quorum has flushed the
// change. wire.ErrInvalidOffset means that the partition no longer has the lost object.
func (p Partition) GiveUpObject(ctx context.Context, lost tier.Name, placeholder tier.Object) error {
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
