package model

import (
	"slices"
	"time"
)

// MirrorWait is the time that a client has waited for a record to be copied, or for a write to be forwarded.
type MirrorWait struct {
	What string
	Span Span
	// AtSource is how much of that the source may have taken.
	AtSource time.Duration
	// Polled means that the client has waited for a poll to return the record.
	Polled bool
}

// checkMirrorStalls checks the waits that began while the partition had a quorum.
func (h *History) checkMirrorStalls(c *mirrorChecker) *Violation {
	for _, w := range h.windows {
		for _, wait := range c.Waits {
			deadline := wait.Span.From + StallBound + wait.AtSource
			if wait.Polled && h.pollsMayWait(Span{wait.Span.From, deadline}) {
				continue
			}
			if slices.Contains(w.healthy, c.partition) && wait.Span.From >= w.span.From && deadline < min(wait.Span.To, w.span.To) {
				return c.violation(NoStall, "it has a quorum, but %s took from %v until at least %v", wait.What, wait.Span.From, wait.Span.To)
			}
		}
	}
	return nil
}

// checkMirrorDiscards checks that no node has given up the last copy of a record that was read or acknowledged. The source's copy does not
// count, since a mirror exists to outlive it.
func (h *History) checkMirrorDiscards(c *mirrorChecker) *Violation {
	evidence := slices.Clone(c.Scans)
	for _, w := range c.Writes {
		if w.Acknowledged != 0 && w.Offset >= 0 {
			evidence = append(evidence, MirrorScan{Span: Span{0, w.Acknowledged}, Records: Log{w.Offset: w.Content}})
		}
	}
	for _, d := range h.discards {
		for _, s := range evidence {
			if d.partition != c.partition || s.Span.To >= d.at || h.mayDiscard(d, unlocatedEntry(&Send{span: s.Span})) {
				continue
			}
			for _, offset := range d.offsets {
				if r, known := s.Records[int64(offset)]; known && !c.mayBeCleanedUp(int64(offset), r) {
					return c.violation(LastCopy, "at %v, %s %s the last copy of %v at offset %d", d.at, d.node, d.how, r, offset)
				}
			}
		}
	}
	return nil
}

// mayBeCleanedUp reports whether the source has trimmed a record, or compaction may have removed it in any history.
func (c *mirrorChecker) mayBeCleanedUp(offset int64, r Content) bool {
	if offset < c.Trimmed || !c.compacted {
		return offset < c.Trimmed
	}
	for _, log := range append([]Log{c.Source}, c.Abandoned...) {
		for at, other := range log {
			if at > offset && other.Key == r.Key {
				return true
			}
		}
	}
	return r.Value == "" || slices.ContainsFunc(c.Writes, func(w *MirrorWrite) bool {
		return w.Key == r.Key && w.Content != r && (w.Acknowledged == 0 || w.Offset < 0 || w.Offset > offset)
	})
}
