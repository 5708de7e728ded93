package upkeep

import (
	"cmp"
	"math"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// maxEarlyObjects is the size of a manifest from which local limits seal segments only on a full disk. Tight limits make small objects,
// which would otherwise fill the manifest and end the uploads.
const maxEarlyObjects = partition.MaxObjects / 8

// sealForLocalLimits has the active segment of a tiered partition sealed when it exceeds a local limit, so that it can be offloaded.
func (p Partition) sealForLocalLimits(t *metadata.Topic, want *partition.Retention) {
	policy := t.Tiering()
	if !policy.Offloads() || p.s.cfg.Retention.Off {
		return
	}
	if m := p.Machine().Manifest(); m != nil && len(m.Objects) >= maxEarlyObjects && !p.Log().SpaceLow() {
		return
	}
	if policy.LocalAge < cmp.Or(want.SealAge, math.MaxUint64) {
		want.SealAge = max(policy.LocalAge, 1)
	}
	if size := max(policy.LocalBytes, wire.MinSegmentSize); size < cmp.Or(want.SealAt, t.Config.SegmentSize) {
		want.SealAt = size
	}
}
