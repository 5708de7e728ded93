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
