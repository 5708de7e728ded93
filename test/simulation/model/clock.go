package model

import (
	"slices"
	"time"
)

const (
	// clockTolerance is how far a timestamp may be from the true time: a partition repeats its newest one after a step back by a minute.
	clockTolerance = time.Minute
	// clockRecovery is how long a corrected clock may still count as wrong. Nodes compare their clocks every ten seconds.
	clockRecovery = 15 * time.Second
)

// wrongClock is a time in which a node's wall clock was ahead by skew.
type wrongClock struct {
	Span
	skew time.Duration
	// incomparable is the last time at which the nodes could not compare their clocks, and so find that this one was corrected.
	incomparable Time
	started      Time // when a node first started meanwhile with its clock ahead
}

// ClockWrong records that a node's wall clock is ahead by skew until corrected is called. Messages that get their timestamps from a clock
// that is behind may expire early.
func (h *History) ClockWrong(skew time.Duration) (corrected func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := len(h.wrongClocks)
	h.wrongClocks = append(h.wrongClocks, wrongClock{Span{h.now(), forever}, skew, 0, forever})
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.wrongClocks[i].To = h.now()
	}
}

// ClocksIncomparable records that no majority of the nodes is in touch now.
func (h *History) ClocksIncomparable() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, w := range h.wrongClocks {
		if now := h.now(); now-clockRecovery <= max(w.To, w.incomparable) {
			h.wrongClocks[i].incomparable = now
		}
	}
}

// ClockInDoubt reports whether a clock is wrong, or a node may not have noticed its correction.
func (h *History) ClockInDoubt() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.clockInDoubt(Span{h.now(), forever})
}

// ClockMayHaveExpired reports whether a wrong clock may by now have expired a Kafka group's offset that was committed within a span.
func (h *History) ClockMayHaveExpired(committed Span) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mayHaveGained(24*time.Hour, committed, h.now()) // it is kept for a week
}

// Stamp records the timestamp with which the message of a send was read. It ignores an ID that no send has.
func (h *History) Stamp(id int, timestamp Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if id >= 0 && id < len(h.sends) && h.sends[id].readAt == 0 {
		h.sends[id].stamp, h.sends[id].readAt = timestamp, h.now()
	}
}

// checkTimestamps checks that a message has the true time if it was stored while all clocks were right.
func (c *checker) checkTimestamps() {
	for _, s := range c.sends {
		if s.readAt == 0 || s.stamp >= s.span.From-clockTolerance && s.stamp <= s.readAt+clockTolerance {
			continue
		}
		if !c.clockInDoubt(Span{s.span.From, s.readAt}) {
			c.report(Timestamps, s.readAt, "%v: %v was sent at %v, when all clocks were right, but has the timestamp %v",
				s.Partition, s, s.span.From, s.stamp)
		}
	}
}

// clockInDoubt reports whether a wrong clock may have affected a time that was taken within a span.
func (h *History) clockInDoubt(within Span) bool {
	return slices.ContainsFunc(h.wrongClocks, func(w wrongClock) bool { return w.mayAffect(within) })
}

// mayAffect includes the time after the correction in which a node still follows what it last knew of its peers' clocks.
func (w wrongClock) mayAffect(within Span) bool {
	within.From -= clockRecovery
	return within.overlaps(Span{w.From, max(w.To, w.incomparable)})
}
