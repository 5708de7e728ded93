package model

import "time"

// schedule is what a message's header says about its delivery. The zero value stands for no header.
type schedule struct {
	due     Time
	invalid bool
}

// Schedule records that a message may be delivered a time after the start of its send, and returns when that is.
func (h *History) Schedule(s *Send, delay time.Duration) Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.schedule.due = s.span.From + delay
	return s.schedule.due
}

// ScheduleInvalid records that a message has an invalid delivery time.
func (h *History) ScheduleInvalid(s *Send) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.schedule.invalid = true
}

// HasDelay reports whether the send with an ID has a valid delivery time.
func (h *History) HasDelay(id int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return id >= 0 && id < len(h.sends) && h.sends[id].schedule.due != 0
}

// Scheduled counts the sends to a partition that are not due yet.
func (h *History) Scheduled(p Partition) (count uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sends {
		if s.Partition == p && s.schedule.due > h.now() {
			count++
		}
	}
	return count
}

// latestClock returns the highest time that any node's clock may have shown within a span.
func (h *History) latestClock(within Span) Time {
	var lead time.Duration
	for _, w := range h.wrongClocks {
		if w.mayAffect(within) {
			lead = max(lead, w.skew)
		}
	}
	return within.To + lead
}

// checkSchedule checks a first delivery. A later one may follow a first that a wrong clock has allowed, and whose reply was lost.
func (q queueChecker) checkSchedule(d *Delivery) {
	if d.Send < 0 || d.Send >= len(q.sends) {
		return
	}
	switch s := q.sends[d.Send].schedule; {
	case s.invalid:
		q.report(NotEarly, d.Span.To, "%v: %v, although its time is invalid", d.Partition, d)
	case d.Number == 1 && q.latestClock(d.Span) < s.due:
		q.report(NotEarly, d.Span.To, "%v: %v, although it is due at %v", d.Partition, d, s.due)
	}
}

// mayHaveInvalidTime reports whether the queue may reject a message without a delivery. A clock that is behind at the append makes a
// delay look too long.
func (q queueChecker) mayHaveInvalidTime(m Record) bool {
	if m.Send < 0 || m.Send >= len(q.sends) {
		return false
	}
	s := q.sends[m.Send]
	return s.schedule.invalid || s.schedule.due != 0 && q.clockInDoubt(Span{s.span.From, max(s.span.To, s.readAt)})
}
