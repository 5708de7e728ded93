package partition

import (
	"iter"
	"slices"
)

// A count of messages is a difference of offsets. The gaps that would distort it most are remembered, and subtracted.
const (
	minWideGap  = 1 << 16
	maxWideGaps = 64
)

// gapTable is the applied state of gaps. It is immutable, and nil if it would be empty.
type gapTable struct {
	due  uint64        // the offset at which the announced gap ends; 0 = none is due
	wide []offsetRange // the newest gaps of at least minWideGap offsets, ascending
}

func (t *gapTable) dueEnd() uint64 {
	if t == nil {
		return 0
	}
	return t.due
}

func (t *gapTable) wideGaps() []offsetRange {
	if t == nil {
		return nil
	}
	return t.wide
}

func (t *gapTable) orNil() *gapTable {
	if t.due == 0 && len(t.wide) == 0 {
		return nil
	}
	return t
}

func (t *gapTable) withDue(end uint64) *gapTable {
	changed := &gapTable{due: end, wide: t.wideGaps()}
	return changed.orNil()
}

// withWide returns the table with a newer gap, and without those before the log's start.
func (t *gapTable) withWide(added offsetRange, start uint64) *gapTable {
	wide := slices.DeleteFunc(slices.Clone(t.wideGaps()), func(r offsetRange) bool { return r.to <= start })
	wide = append(wide, added)
	return &gapTable{due: t.dueEnd(), wide: wide[max(0, len(wide)-maxWideGaps):]}
}

func (p *Replica) setGaps(t *gapTable) {
	p.state.gaps = t
	if t != nil || p.gaps.Load() != nil {
		p.gapState().applied.Store(t)
	}
}

// wideGapsWithin yields the parts of the wide gaps that lie in a range. It may be called from any goroutine.
func (p *Replica) wideGapsWithin(first, next uint64) iter.Seq[offsetRange] {
	return func(yield func(offsetRange) bool) {
		g := p.gaps.Load()
		if g == nil {
			return
		}
		for _, r := range g.applied.Load().wideGaps() {
			part := offsetRange{from: max(r.from, first), to: min(r.to, next)}
			if part.from < part.to && !yield(part) {
				return
			}
		}
	}
}

// GapOffsets returns how many offsets of a range belong to wide gaps. It may be called from any goroutine.
func (p *Replica) GapOffsets(first, next uint64) (count uint64) {
	for r := range p.wideGapsWithin(first, next) {
		count += r.to - r.from
	}
	return count
}

// skippedBetween returns how many offsets of a range are known to belong to gaps. It may be called from any goroutine.
func (p *Replica) skippedBetween(generation, first, next uint64) uint64 {
	skipped := p.cfg.Unused.between(generation, first, next)
	for r := range p.wideGapsWithin(first, next) {
		skipped += r.to - r.from - p.cfg.Unused.between(generation, r.from, r.to)
	}
	return skipped
}
