package share

import "github.com/whippetmq/whippet/wire"

// lockKind says whether a lock outlives its dispatcher. An ordered queue logs locks of all kinds.
type lockKind uint8

const (
	// lockUnlogged spares a short job the write. Its first renewal or LogLocks turns it into lockLogged.
	lockUnlogged lockKind = iota
	// lockOfSession is useless on another primary, where its worker cannot acknowledge it.
	lockOfSession
	lockLogged
	// lockReturning ends with a return, unless it is renewed. Its worker has not started the job.
	lockReturning
	// lockSnoozed is like lockReturning, but no worker waits to run its message, so it does not count towards Config.MaxLocks.
	lockSnoozed
)

func (k lockKind) returns() bool { return k == lockReturning || k == lockSnoozed }

// reservationDelay is the delay of a return that its worker intends to withdraw.
const reservationDelay = wire.MaxAckDelayMillis * 1000

// isolateAfter is the number of consecutive abandoned deliveries after which a message is suspected of crashing its workers. One is not
// enough, or all jobs of a killed worker would have to run one at a time.
const isolateAfter = 2

// returned is the state of a locked message whose delivery does not count.
func (s State) returned() State { return State{Deliveries: s.Deliveries - 1, abandoned: s.abandoned} }

func (d *Dispatcher) logsLock(s State) bool {
	return d.cfg.Ordered || s.lock == lockLogged
}

// LockedBy reports whether a token locks a message.
func (d *Dispatcher) LockedBy(token, offset uint64) bool {
	r, ok := d.ranges.first(Span{offset, offset + 1})
	return ok && r.value.heldBy(token)
}

// LogLocks adds the current locks to the outcomes, so that the next dispatcher honors them.
func (d *Dispatcher) LogLocks() {
	for s, state := range d.ranges.within(Span{0, noEnd}) {
		if state.Token != 0 && state.lock == lockUnlogged {
			logged := state
			logged.lock = lockLogged
			d.update(s, state, logged)
		}
	}
}

func (d *Dispatcher) renew(s Span, state State) {
	renewed := state
	renewed.Due = d.now + d.cfg.LockDuration
	if state.lock.returns() || state.lock == lockUnlogged {
		renewed.lock = lockLogged
	}
	d.update(s, state, renewed)
}

// returnAfter ends a lock without counting its delivery, at once or after a delay.
func (d *Dispatcher) returnAfter(s Span, state State, delay uint64) {
	next := state.returned()
	if delay > 0 {
		next = state
		next.Due, next.lock = d.now+min(delay, d.cfg.LockDuration), lockSnoozed
		if delay >= reservationDelay {
			next.lock = lockReturning
		} else {
			d.sweep.snoozedEnd = max(d.sweep.snoozedEnd, s.To)
		}
	}
	d.update(s, state, next)
}

// InterruptLocks records that the workers of the current locks may have given up because no primary answered them. A renewal keeps the
// mark, because it can arrive after its worker has given up.
func (d *Dispatcher) InterruptLocks() {
	if !d.newLocks {
		return
	}
	d.newLocks = false
	for s, state := range d.ranges.within(Span{0, noEnd}) {
		if state.Token != 0 {
			state.interrupted = true
			d.ranges.set(s, state)
		}
	}
}

// expire ends a lock that has timed out. The delivery of an interrupted one does not count. An ordered queue, whose late accepts rely on
// the count, makes this exception only to avoid a rejection.
func (d *Dispatcher) expire(s Span, state State) {
	if state.lock.returns() {
		d.update(s, state, state.returned())
		return
	}
	d.Counters.TimedOut += s.Len()
	if state.interrupted && (!d.cfg.Ordered || state.Deliveries >= d.cfg.MaxDeliveries) {
		d.uncountedEnd = max(d.uncountedEnd, s.To)
		d.update(s, state, state.returned())
		return
	}
	d.abandon(s, state, "the lock timed out")
}

// AbandonHeld is ReleaseHeld for a worker that may have crashed.
func (d *Dispatcher) AbandonHeld(token uint64) {
	for s, state := range d.ranges.within(Span{0, noEnd}) {
		if state.heldBy(token) {
			d.Counters.Released += s.Len()
			d.abandon(s, state, sessionEnded)
		}
	}
}

// abandon ends a delivery whose worker has not answered.
func (d *Dispatcher) abandon(s Span, state State, reason string) {
	state.abandoned = min(state.abandoned+1, isolateAfter)
	d.release(s, state, 0, reason)
}

func (d *Dispatcher) lastDelivery(s State) bool { return s.Deliveries+1 >= d.cfg.MaxDeliveries }

// isolates reports whether the next delivery of a message must not share its worker with another.
func (d *Dispatcher) isolates(s State) bool {
	return s.abandoned == isolateAfter || s.abandoned > 0 && d.lastDelivery(s)
}

// goesAlone reports whether the next delivery of a message must not share its reply with another.
func (d *Dispatcher) goesAlone(s State) bool { return d.lastDelivery(s) || d.isolates(s) }
