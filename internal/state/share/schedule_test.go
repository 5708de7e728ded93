package share

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// withSchedule returns a dispatcher whose window is full of delayed messages, of which no two neighbors are due together.
func withSchedule() *Dispatcher {
	d := withBacklog(defaults, MaxWindow)
	v := Delivery{Token: 1, Limit: 1, Schedule: Schedule{Wall: second, MaxStep: MaxDelayStep}}
	for offset := range uint64(MaxWindow) {
		v.Schedule.Times = append(v.Schedule.Times, DeliveryTime{Offset: offset, At: (10 + offset%7) * second})
	}
	d.Lock(&v, Span{0, MaxWindow})
	return d
}

func TestAllDelaysEndAtOnce(t *testing.T) {
	d := withSchedule()
	if s := d.Status(); s.Delayed != MaxWindow || d.Available() {
		t.Fatalf("%+v", s)
	}
	d.Advance(10*second, Span{0, MaxWindow})
	if got, s := lockNext(d, 9), d.Status(); got != (Span{0, 1}) || s.Delayed != MaxWindow-(MaxWindow+6)/7 {
		t.Fatalf("when every seventh message is due, %v was delivered: %+v", got, s)
	}
	d.RecheckSchedule()
	d.Advance(10*second, Span{0, MaxWindow})
	if got, s := lockNext(d, 9), d.Status(); got != (Span{1, 10}) || s.Delayed != 0 || len(d.ranges) != 2 {
		t.Fatalf("after a recheck, %v was delivered: %+v in %d ranges", got, s, len(d.ranges))
	}
}

// BenchmarkEndAllDelays is the work of a new primary after an outage, or after a step of its clock. It blocks the partition's shard.
func BenchmarkEndAllDelays(b *testing.B) {
	for b.Loop() {
		d := withSchedule()
		d.RecheckSchedule()
		d.Advance(2*second, Span{0, MaxWindow})
	}
}

func TestTrimOfScatteredMembersIsOneOutcome(t *testing.T) {
	d := NewDispatcher(scheduledProgress(10, 1, 3, 5, 7), Config{Timetable: true, Window: 9}, 1, 1)
	d.Advance(1, Span{9, 10})
	outcomes := d.TakeOutcomes(nil, 1)
	if len(outcomes) != 1 || d.Counters.Trimmed != 4 {
		t.Errorf("%+v, %+v", outcomes, d.Counters)
	}
}

func TestScanOfAMirrorChangesNothingButBounds(t *testing.T) {
	p := StartAt(0)
	p.Apply(Outcome{Span: Span{0, 1}, Timetable: AddMembers, Bounds: Bounds{second, 9 * second}})
	d := NewDispatcher(p, Config{Timetable: true, Mirrored: true, Window: 9}, 1, 1)
	d.Advance(1, Span{0, 2})
	d.Scanned(Span{0, 2}, []DeliveryTime{{Offset: 0, At: 5 * second}, {Offset: 1, At: 5 * second}})
	outcomes := d.TakeOutcomes(nil, 1)
	if len(outcomes) != 1 || outcomes[0].Timetable != SetBounds {
		t.Errorf("%+v", outcomes)
	}
}

// The former primary has delivered the message, and this one has scheduled it because its clock is behind.
func TestAcceptAfterAFailoverFinishesAScheduledMessage(t *testing.T) {
	for _, counted := range []bool{false, true} {
		cfg := defaults
		cfg.Timetable = true
		d := withBacklog(cfg, 1)
		times := []DeliveryTime{{At: 10 * second}}
		d.Lock(&Delivery{Token: 1, Limit: 1, Schedule: Schedule{Wall: second, MaxStep: MaxDelayStep, Times: times}}, Span{0, 1})
		d.Acknowledge(Ack{Span: Span{0, 1}, Token: 2, Kind: wire.AckAccept, Counted: counted})
		if d.Unfinished(0) != counted {
			t.Errorf("counted %v: %+v", counted, d.Status())
		}
	}
}

func TestSessionDoesNotHoldAScheduledMessage(t *testing.T) {
	cfg := defaults
	cfg.Timetable = true
	d := withBacklog(cfg, 2)
	times := []DeliveryTime{{At: 3600 * second}}
	d.Lock(&Delivery{Token: 1, Limit: 2, Session: true, Schedule: Schedule{Wall: second, MaxStep: MaxDelayStep, Times: times}}, Span{0, 2})
	if !d.Holds(1, Span{1, 2}) || d.Holds(1, Span{0, 2}) || d.Holds(2, Span{0, 1}) {
		t.Errorf("%+v", d.ranges)
	}
}

// The header of such a message has not been read, so it could be delivered early.
func TestMessageThatBecameReadyDuringAReadIsPassed(t *testing.T) {
	d := withBacklog(defaults, 3)
	batch := Span{0, 3}
	later := []DeliveryTime{{Offset: 1, At: 10 * second}}
	d.Lock(&Delivery{Token: 1, Limit: 1, Schedule: Schedule{Times: later, Wall: second, MaxStep: MaxDelayStep}}, Span{1, 2})
	v := Delivery{Token: 2, Limit: 9, Schedule: Schedule{Unread: d.Unready(batch), Wall: second, MaxStep: MaxDelayStep}}
	d.RecheckSchedule()
	d.Advance(2*second, batch)
	d.Lock(&v, batch)
	want := []wire.DeliveredRange{{Offset: 0, Count: 1, Deliveries: 1}, {Offset: 2, Count: 1, Deliveries: 1}}
	if !slices.Equal(v.Ranges, want) || !d.Available() {
		t.Errorf("locked %v, want %v and offset 1 for the next delivery", v.Ranges, want)
	}
}
