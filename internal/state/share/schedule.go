package share

import (
	"sort"

	"github.com/whippetmq/whippet/wire"
)

const (
	// dueResolution makes messages with similar times due together. Times are rounded up, so that a delay never ends before its message
	// is due.
	dueResolution = 100_000
	// MaxDelayStep is the highest Schedule.MaxStep.
	MaxDelayStep = wire.MaxAckDelayMillis * 1000

	invalidTime = "the header " + wire.HeaderDeliverAt + " is invalid"
)

// DeliveryTime is the time that a producer has set for a message.
type DeliveryTime struct {
	Offset  uint64
	At      uint64 // by the wall clock
	Invalid bool
}

// Schedule has the delivery times of the messages that were read. They are not replicated, so a message is checked again when its delay
// ends. That corrects a delay which MaxStep or another clock has shortened. With the zero value, all messages are due.
type Schedule struct {
	Times []DeliveryTime // ascending by offset
	// Wall is the wall clock. It must have been read before the time of the last Advance, or delays would end early.
	Wall uint64
	// MaxStep limits one delay.
	MaxStep uint64
}

// firstWithheld returns the first message of a span that is invalid or not due.
func (s *Schedule) firstWithheld(in Span) (_ DeliveryTime, ok bool) {
	first := sort.Search(len(s.Times), func(i int) bool { return s.Times[i].Offset >= in.From })
	for _, t := range s.Times[first:] {
		if t.Offset >= in.To {
			break
		}
		if t.Invalid || t.At > s.Wall {
			return t, true
		}
	}
	return DeliveryTime{}, false
}

// withhold rejects or delays an idle message. Neither counts as a delivery.
func (d *Dispatcher) withhold(v *Delivery, t DeliveryTime, state State) {
	v.Withheld++
	one := Span{t.Offset, t.Offset + 1}
	if t.Invalid {
		d.reject(one, state, invalidTime)
		return
	}
	rounded := (t.At + dueResolution - 1) / dueResolution * dueResolution
	delay := min(rounded-v.Schedule.Wall, v.Schedule.MaxStep)
	delayed := state
	delayed.Due = d.now + delay
	delayed.DelayMillis = uint32((delay + 999) / 1000)
	d.update(one, state, delayed)
}

// scheduled reports whether a message waits for its delivery time.
func (s State) scheduled() bool { return s.Deliveries == 0 && s.DelayMillis != 0 }

// FirstDelayEnd returns the time until the first delay ends. stepped means that maxStep has cut it short, so its message may be due later.
func (d *Dispatcher) FirstDelayEnd(maxStep uint64) (in uint64, stepped, ok bool) {
	if d.delayed == 0 {
		return 0, false, false
	}
	var first State
	for _, r := range d.ranges {
		delayed := r.value.Due != 0 && r.value.Token == 0
		if delayed && (first.Due == 0 || r.value.Due < first.Due) {
			first = r.value
		}
	}
	stepped = first.scheduled() && uint64(first.DelayMillis)*1000 >= maxStep
	return first.Due - min(first.Due, d.now), stepped, first.Due != 0
}

// RecheckSchedule ends the delays of all scheduled messages at the next Advance, so that their times are checked again.
func (d *Dispatcher) RecheckSchedule() {
	d.ranges.rewrite(func(r run[State]) State {
		if r.value.scheduled() {
			r.value.Due = 1
		}
		return r.value
	})
	d.nextDue = 0
}

// FirstUnscheduled returns the lowest unfinished offset of a span, apart from the scheduled messages and those that wait for an earlier
// one with their key. Only its header can tell whether the message is due.
func (d *Dispatcher) FirstUnscheduled(in Span) (offset uint64, ok bool) {
	for s, state := range d.ranges.within(in.below(d.end)) {
		if state.scheduled() {
			continue
		}
		if !state.idle() || s.From >= d.cursor {
			return s.From, true
		}
		if ready, ok := d.ready.first(s); ok {
			return ready.From, true
		}
		if s.To > d.cursor {
			return d.cursor, true
		}
	}
	return 0, false
}
