package upkeep

import (
	"math"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
)

// Equal limits do not keep equal records: sizes, segment boundaries and holds differ between clusters. The limits that a mirror has copied
// therefore delete only below the source's log start.

// retentionPolicy returns what a partition of t is to keep, given its [Service.Excess].
func (p Partition) retentionPolicy(t *metadata.Topic, excess uint64) partition.Retention {
	want := p.s.cfg.Retention.Policy(t, t.Partitions[p.ID])
	p.sealForLocalLimits(t, &want)
	if want.Excess = excess; !t.ReadOnly() {
		return want
	}
	m, start := p.s.cfg.Store.Catalog().MirrorByID(t.Mirror.Mirror), p.SourceStart()
	if !m.LimitsAge(t) {
		want.ExpiresBelow = &start
	}
	if !m.LimitsSize(t) {
		want.Excess = min(excess, start)
	}
	return want
}

// SparedRecords describes the records of a mirrored partition that its source still has. The topic's limits apply to them once it is
// promoted. The field names are part of a call between nodes.
type SparedRecords struct {
	Bytes   uint64 `json:",omitempty"`
	Expired bool   `json:",omitempty"` // some are older than the topic's expiry
}

// SparedRecords measures a running partition of t without I/O. The result is zero if no limit applies.
func (p Partition) SparedRecords(t *metadata.Topic) (spared SparedRecords) {
	c := p.s.cfg.Retention
	if c.Off || t.IgnoresLimits() != "" {
		return spared
	}
	all := partition.Retention{Generation: p.Machine().Generation(), Expiry: math.MaxUint64}
	start, expired := max(p.SourceStart(), p.MirrorPosition().Start), p.s.cfg.Clock.Cutoff(t.Retention().Expiry)
	for _, s := range p.Machine().Sizes(all) {
		switch {
		case s.BaseOffset >= start, s.BaseOffset == s.NextOffset: // the latter stands for merged objects
			spared.Bytes += uint64(s.DataBytes)
		case s.NextOffset > start:
			spared.Bytes += uint64(float64(s.DataBytes) * float64(s.NextOffset-start) / float64(s.NextOffset-s.BaseOffset))
		default:
			continue
		}
		spared.Expired = spared.Expired || s.LastTimestamp != 0 && s.LastTimestamp <= expired
	}
	return spared
}
