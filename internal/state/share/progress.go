package share

import (
	"encoding/binary"
	"slices"

	"github.com/whippetmq/whippet/internal/base/cursor"
)

// State is the state of an unfinished message. The zero value is a message that has never been delivered.
type State struct {
	Due         uint64 // the end of its lock or delay; 0 = it has neither
	Token       uint64 // identifies its lock; 0 = it is not locked
	Deliveries  uint32 // including the one that is in progress
	DelayMillis uint32 // the length of its delay, which limits the effect of a wrong clock on Due
	Dead        bool   // it waits to be sent to the dead-letter topic

	abandoned   uint8    // consecutive deliveries that ended without an acknowledgement, up to isolateAfter; 0 if it is dead
	lock        lockKind // set only in a dispatcher, and not logged
	interrupted bool     // the lock has overlapped a change or a stall of the primary; likewise not logged
}

// idle reports whether only the order of its key can keep the message from being delivered.
func (s State) idle() bool { return s.Due == 0 && !s.Dead }

// Outcome finishes messages, or sets the state of those that are unfinished.
type Outcome struct {
	Span
	State

	Finished bool
}

// Progress has the unfinished offsets of a queue in a partition. Its last range has no end: it includes all future messages.
type Progress struct{ ranges runs[State] }

// rangeBytes is the memory of one range.
const rangeBytes = 48

// StartAt returns the progress of a queue that has finished everything below an offset.
func StartAt(offset uint64) Progress { return Progress{runs[State]{{Span: Span{offset, noEnd}}}} }

// Start returns the lowest unfinished offset.
func (p *Progress) Start() uint64 { return p.ranges[0].From }

// Clone returns an independent copy.
func (p *Progress) Clone() Progress { return Progress{slices.Clone(p.ranges)} }

// Bytes returns the memory in use.
func (p *Progress) Bytes() int { return cap(p.ranges) * rangeBytes }

// Apply records an outcome.
func (p *Progress) Apply(o Outcome) {
	if o.Finished {
		p.ranges.remove(o.Span)
		return
	}
	for s := range p.ranges.within(o.Span) {
		p.ranges.set(s, o.State)
	}
}

// Trim finishes everything below an offset.
func (p *Progress) Trim(keep uint64) { p.ranges.remove(Span{0, keep}) }

// The kinds of encoded outcomes.
const (
	kindFinished = iota
	kindPending
	kindDead
	// A pending message with n abandoned deliveries has the kind kindDead+n.
	lastKind = kindDead + isolateAfter
)

var le = binary.LittleEndian

// Append encodes the outcome: [from:8][to:8][kind:1], and unless it is finished [deliveries:4][delay:4][due:8][token:8].
func (o Outcome) Append(dst []byte) []byte {
	dst = le.AppendUint64(le.AppendUint64(dst, o.From), o.To)
	switch {
	case o.Finished:
		return append(dst, kindFinished)
	case o.Dead:
		dst = append(dst, kindDead)
	case o.abandoned > 0:
		dst = append(dst, kindDead+o.abandoned)
	default:
		dst = append(dst, kindPending)
	}
	return le.AppendUint64(le.AppendUint64(le.AppendUint32(le.AppendUint32(dst, o.Deliveries), o.DelayMillis), o.Due), o.Token)
}

// ReadOutcome is the inverse of [Outcome.Append].
func ReadOutcome(c *cursor.Cursor) Outcome {
	o := Outcome{Span: Span{c.U64(), c.U64()}}
	kind := c.U8()
	if o.Finished = kind == kindFinished; !o.Finished {
		o.State = State{Deliveries: c.U32(), DelayMillis: c.U32(), Due: c.U64(), Token: c.U64(), Dead: kind == kindDead}
		o.abandoned = max(kind, kindDead) - kindDead
	}
	if kind > lastKind || o.Len() == 0 || o.To == noEnd || o.Dead && o.Due != 0 || o.Token != 0 && (o.Due == 0 || o.Deliveries == 0) {
		c.Failf("invalid outcome of kind %d: %+v", kind, o)
	}
	return o
}

// Append encodes the progress: [count:4], all ranges but the last as outcomes, [first offset of the last range:8].
func (p *Progress) Append(dst []byte) []byte {
	last := len(p.ranges) - 1
	dst = le.AppendUint32(dst, uint32(last))
	for _, r := range p.ranges[:last] {
		dst = Outcome{Span: r.Span, State: r.value}.Append(dst)
	}
	return le.AppendUint64(dst, p.ranges[last].From)
}

// ReadProgress is the inverse of [Progress.Append]. It accepts only the canonical encoding.
func ReadProgress(c *cursor.Cursor) (p Progress) {
	add := func(o Outcome) {
		valid := !o.Finished && o.Len() > 0
		if n := len(p.ranges); n > 0 {
			previous := p.ranges[n-1]
			valid = valid && (previous.To < o.From || previous.To == o.From && previous.value != o.State)
		}
		if !valid {
			c.Failf("invalid unfinished range at offset %d", o.From)
		}
		p.ranges = append(p.ranges, run[State]{o.State, o.Span})
	}
	for n := c.U32(); n > 0 && c.OK(); n-- {
		add(ReadOutcome(c))
	}
	add(Outcome{Span: Span{c.U64(), noEnd}})
	return p
}
