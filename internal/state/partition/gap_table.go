package partition

import "slices"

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

// skippedBetween returns how many offsets of a range are known to belong to gaps. It may be called from any goroutine.
func (p *Replica) skippedBetween(generation, first, next uint64) uint64 {
	skipped := p.cfg.Unused.between(generation, first, next)
	g := p.gaps.Load()
	if g == nil {
		return skipped
	}
	for _, r := range g.applied.Load().wideGaps() {
		from := max(r.from, first)
		to := min(r.to, next)
		if from < to {
			skipped += to - from - p.cfg.Unused.between(generation, from, to)
		}
	}
	return skipped
}
