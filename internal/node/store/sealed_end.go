package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// SealedEnd returns the offset at which the first n sealed segments of a local replica end. The metadata leader resolves segment
// deletions with it.
func SealedEnd(host *replica.Host, t *metadata.Topic, mp metadata.Partition, n uint32) (offset uint64, ok bool) {
	g := host.Group(mp.Group())
	if g == nil || g.Log().Extent().Generation != t.Generation(mp) {
		return 0, false
	}
	offset = g.Log().SealedEnd(int(n)) // before the manifest is read: the log hides offloaded segments only later
	if machine, ok := g.Machine().(*partition.Replica); ok && machine.Image() == nil && (t.Tiered() || machine.Manifest() != nil) {
		tiers, err := machine.Tiers()
		if err != nil || tiers.Manifest.Generation != t.Generation(mp) {
			return 0, false
		}
		// A replica that lacks segments cannot count them.
		return tiers.SealedEnd(int(n)), int(n) <= len(tiers.Manifest.Objects) || tiers.Missing() == 0
	}
	return offset, true
}

// SealedEnd is the function of that name, after the replica has caught up.
func (p *Partition) SealedEnd(ctx context.Context, t *metadata.Topic, n uint32) (metadata.SealedEnd, error) {
	if p.SyncSegments(ctx) {
		if offset, ok := SealedEnd(p.store.cfg.Host, t, t.Partitions[p.ID], n); ok {
			return metadata.SealedEnd{Created: p.Created, Purged: t.Purged, Offset: offset}, nil
		}
	}
	return metadata.SealedEnd{}, wire.ErrTransientNotAccepted
}

// SyncSegments waits until the replica has all committed segments. With a full disk it cannot catch up before something is deleted.
func (p *Partition) SyncSegments(ctx context.Context) bool {
	return p.AwaitStart(ctx, SyncWait) && p.Serves() && (p.DiskFull() || p.Sync(ctx))
}
