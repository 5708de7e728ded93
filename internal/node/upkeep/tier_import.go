package upkeep

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// Import puts a run that [tier.Copy] has copied before the partition's first offset, on the primary. It is idempotent, and returns when a
// quorum has flushed the change. wire.ErrInvalidOffset means that the partition can never take the run.
func (p Partition) Import(ctx context.Context, encoded []byte) error {
	run, err := partition.ParseRun(encoded)
	if err != nil {
		return wire.ErrInvalidCommand
	}
	cat := p.s.cfg.Store.Catalog()
	t, mp, exists := p.Find(cat)
	switch {
	case !exists:
		return wire.ErrResourceNotFound
	case !t.Tiered(), mp.First != run.End(), mp.FirstTerm() < run.LastTerm:
		return wire.ErrInvalidOffset
	}
	if !p.imported() {
		err := p.commitTierChange(ctx, &partition.TierChange{Op: partition.TierImport, Run: run})
		if err != nil && !errors.Is(err, partition.ErrStaleChange) {
			return err
		}
	}
	if !p.imported() {
		return wire.ErrInvalidOffset
	} else if p.flushQuorum(ctx) != nil {
		return wire.ErrTransientNotAccepted
	}
	return nil
}

// imported tells an import from a reset, which also begins an epoch, but without a local start.
func (p Partition) imported() bool {
	m := p.Machine().Manifest()
	return m.Offloaded() > 0 && m.Generation == 0 && m.Epoch == tier.ImportEpoch
}

// commitTierChange returns when an idempotent change is applied. Its error is a status or partition.ErrStaleChange.
func (p Partition) commitTierChange(ctx context.Context, c *partition.TierChange) error {
	done := make(chan error, 1)
	c.Term, c.Done = p.Leadership().Term, func(err error) { done <- err }
	if code := p.Submit(ctx, c); code != 0 {
		return code
	}
	select {
	case err := <-done:
		if err == nil || errors.Is(err, partition.ErrStaleChange) {
			return err
		}
	case <-ctx.Done():
	}
	return wire.ErrTransientNotAccepted // it can be repeated whatever its outcome
}
