package share

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/cursor"
)

// Backups and mirrors take a progress to another cluster. Wherever that loses information, a message is delivered again; none is skipped.

// Portable returns the progress for a copy of the partition that has the given offsets. A locked message becomes available, because its
// worker stays behind. So does a dead one: its dead-letter topic cannot be written during a restore or in a mirror.
func (p *Progress) Portable(log Span) (out Progress) {
	for s, state := range p.ranges.within(log) {
		if state.Token != 0 || state.Dead {
			state = State{Deliveries: max(state.Deliveries, 1) - 1}
		}
		out.ranges.set(s, state)
	}
	out.ranges.set(Span{max(log.From, log.To), noEnd}, State{})
	return out
}

// Merge finishes the messages from an offset on that another progress has finished.
func (p *Progress) Merge(other Progress, from uint64) {
	var merged runs[State]
	keep := func(unfinished Span) {
		for s, state := range p.ranges.within(unfinished) {
			merged.set(s, state)
		}
	}
	keep(Span{0, from})
	for s := range other.ranges.within(Span{from, noEnd}) {
		keep(s)
	}
	p.ranges = merged
}

// Followed returns the progress in a log that has the offsets of p below end, and then those of later, raised by end.
func (p *Progress) Followed(end uint64, later Progress) (out Progress) {
	for s, state := range p.ranges.within(Span{0, end}) {
		out.ranges.set(s, state)
	}
	for _, r := range later.ranges {
		out.ranges.set(Span{r.From + end, min(r.To, noEnd-end) + end}, r.value)
	}
	return out
}

// Frontier returns the offset from which no message has been delivered or finished.
func (p *Progress) Frontier() uint64 { return p.ranges[len(p.ranges)-1].From }

// Equal reports whether two progresses have the same unfinished messages in the same states.
func (p *Progress) Equal(other Progress) bool { return slices.Equal(p.ranges, other.ranges) }

// maxImportedRanges is the most that a dispatcher produces: maxRanges, one more for each tracked message, and the last one.
const maxImportedRanges = maxRanges + MaxWindow + 1

// Bound keeps a progress that no dispatcher has produced within the limit of one. The last range absorbs the excess.
func (p *Progress) Bound() {
	if len(p.ranges) > maxImportedRanges {
		p.ranges.set(Span{p.ranges[maxImportedRanges-1].From, noEnd}, State{})
	}
}

// ParseProgress is [ReadProgress] for the whole of an input from another cluster.
func ParseProgress(data []byte) (Progress, error) {
	c := cursor.New(data, func(what string) error { return fmt.Errorf("invalid queue progress: %s", what) })
	p := ReadProgress(&c)
	if c.End(); !c.OK() {
		return Progress{}, c.Err()
	}
	p.Bound()
	return p, nil
}
