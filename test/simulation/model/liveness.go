package model

import (
	"slices"
	"time"
)

// StallBound is how long a client of a partition may be delayed while the partition and the metadata each have a quorum.
const StallBound = 3 * time.Second

// window is a time in which the metadata and some partitions had a quorum.
type window struct {
	span    Span
	healthy []Partition
}

// timedReader is a consumer of a topic to which the stall bound applies from a time on.
type timedReader struct {
	name, topic string
	since       Time
}

// TimeReader applies the stall bound to a consumer of a topic, for the timed sends from now on.
func (h *History) TimeReader(name, topic string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timedReaders = append(h.timedReaders, timedReader{name, topic, h.now()})
}

// PollsExhausted records that clients which do not read their responses have used up a node's memory for polls at some time in a span.
// Consumers then wait.
func (h *History) PollsExhausted(within Span) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pollsExhausted = append(h.pollsExhausted, within)
}

// Healthy records that the metadata and these partitions have had a quorum of intact replicas since a time.
func (h *History) Healthy(since Time, partitions []Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.windows = append(h.windows, window{Span{since, h.now()}, partitions})
}

// checkStalls checks that timed sends to healthy partitions were acknowledged, and delivered to the timed readers, within the bound.
func (c *checker) checkStalls(w window) {
	for _, s := range c.sends {
		deadline := s.span.From + StallBound
		if !s.Timed || s.span.From < w.span.From || deadline > w.span.To || !slices.Contains(w.healthy, s.Partition) {
			continue
		}
		if s.outcome != Acknowledged || s.span.To > deadline {
			c.report(NoStall, deadline, "%v has a quorum, but %v, sent at %v, was not acknowledged within %v (%s)",
				s.Partition, s, s.span.From, StallBound, describeEnd(s))
			continue
		}
		deadline = min(max(s.span.To, c.releasedAt(s)), w.span.To) + StallBound
		lostHistory := c.excused(s.Partition, forever, Span{0, deadline}) // the reader may be beyond the end
		backpressure := slices.ContainsFunc(c.pollsExhausted, Span{s.span.To, deadline}.overlaps)
		if deadline > w.span.To || s.offset == NoOffset || lostHistory || backpressure {
			continue
		}
		for _, r := range c.timedReaders {
			if r.topic == s.Partition.Topic && r.since <= s.span.From && !c.delivered(s, r.name, deadline) {
				c.report(NoStall, deadline, "%v has a quorum, but %v, acknowledged at %v, was not delivered to %s within %v",
					s.Partition, s, s.span.To, r.name, StallBound)
			}
		}
	}
}

func describeEnd(s *Send) string {
	if s.span.To == forever {
		return "it never returned"
	}
	return [...]string{Unknown: "unknown", Acknowledged: "acknowledged", Refused: "refused"}[s.outcome] + " at " + s.span.To.String()
}

func (c *checker) delivered(s *Send, reader string, by Time) bool {
	return slices.ContainsFunc(c.reads, func(r Read) bool {
		return r.Reader == reader && r.Partition == s.Partition && r.Span.To <= by &&
			len(r.Records) > 0 && r.Records[len(r.Records)-1].Offset >= s.offset
	})
}
