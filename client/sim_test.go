package client

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/sim"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

// TestSimulatedClusters has lanes and routes write to simulated clusters in which things go wrong: the cores are those that ship, what
// drives them does what the shells in lane_run.go, route.go and recovery.go do. docs/internals/simulation-replicas.md tells more.
func TestSimulatedClusters(t *testing.T) {
	testrace.SkipSequential(t)
	defer func() { random = rand.Float64 }()
	sim.Seeds(t, sim.ClientSeeds, newSimLane)
}

// simLane drives the lane of one partition, and its route. Both belong to it alone, and so do its connections.
type simLane struct {
	port    *sim.Port
	caps    capabilities // of all nodes
	core    laneCore
	route   routeCore
	slots   []*simSlot // by node, the first one is no node
	patient time.Duration
	waits   time.Time // a turn is planned for then
	busy    bool      // lifts a barrier, or looks at the topic
	looks   bool      // a lookup is under way
	lookups int
}

// simSlot is the way to one node.
type simSlot struct {
	number  int
	node    *node
	ident   *identity
	link    *link // nil = there is none, or it has ended
	conn    *sim.Conn
	ask     *sim.Conn // for questions that lift no barrier of conn
	leaving *sim.Conn // had another identity, or this one elsewhere
}

type simWrite struct {
	write
	to *sim.Write
}

func newSimLane(port *sim.Port) sim.Sender {
	random = func() float64 { return float64(port.Between(0, 1<<50)) / (1 << 50) }
	ln := &simLane{port: port, patient: port.Between(2*time.Second, 20*time.Second)}
	if port.Between(0, 3) > 0 { // else they are released ones, which know nothing of a connection before
		ln.caps = capabilities{whippet: true, barrier: true, maxInFlight: maxInFlight}
	}
	ln.core = laneCore{sends: true, window: min(int(port.Between(1, 3*maxInFlight)), maxInFlight), patience: suspectAfter, verify: true}
	for i := range port.Nodes() + 1 {
		ln.slots = append(ln.slots, &simSlot{number: i, node: new(node), ident: newIdentity()})
	}
	return ln
}

func (ln *simLane) now() time.Time { return time.Unix(1000, 0).Add(ln.port.Now()) }

// Push implements sim.Sender.
func (ln *simLane) Push(to *sim.Write) {
	w := &simWrite{to: to}
	w.owner, w.name, w.op, w.start = w, "send", wire.OpSendMessages, ln.now()
	w.deadline = w.start.Add(ln.patient)
	ln.core.push(&w.write)
	ln.drive()
}

func (w *simWrite) told(_ *write, o outcome) {
	if o.err == nil {
		w.to.Stored(o.confirmation.Offset)
	} else {
		w.to.Ended(errors.Is(o.err, ErrOutcomeUnknown))
	}
}

func (w *simWrite) released(*write) {}

// drive does what the core wants until it has to wait.
func (ln *simLane) drive() {
	for !ln.busy {
		want := ln.core.want()
		var s *simSlot
		var l *link
		if !want.nothing() {
			if s = ln.current(want); s != nil {
				l = s.link
			}
		}
		now := ln.now()
		var fx effects
		ln.core.expire(now, func(*write) bool { return false }, &fx)
		if fault := ln.route.faultFor(want.since); l == nil && fault != nil && !want.nothing() {
			ln.core.abort(fault, &fx)
		}
		next := ln.core.next(now, l, &fx)
		if next.kind == stepSend {
			ln.core.sending(next.write, l, now)
		}
		ln.apply(&fx)
		switch next.kind {
		case stepIdle:
			return
		case stepWait:
			ln.wake(next.until)
			return
		case stepSend:
			ln.send(s, next.write)
		case stepLift:
			ln.busy = true
			asked := now
			s.conn.Route(func(r sim.Reply) {
				ln.busy = false
				err := replyError(r)
				ln.core.lifted(l, liftDone(err), ln.now())
				if err == nil && r.Leader != 0 {
					ln.route.hint(ln.slots[r.Leader].node, sourcePeer, asked, ln.now())
				}
				ln.drive()
			})
		case stepCheck:
			ln.busy = true
			ln.question(func(r sim.Reply) {
				ln.busy = false
				if err := replyError(r); err == nil || codeOf(err) == wire.ErrResourceNotFound {
					var fx effects
					ln.core.checked(err == nil, &fx)
					ln.apply(&fx)
				}
				ln.drive()
			})
		}
	}
}

// wake plans the next turn.
func (ln *simLane) wake(at time.Time) {
	now := ln.now()
	if at.IsZero() || ln.waits.After(now) && !at.Before(ln.waits) {
		return
	}
	ln.waits = at
	ln.port.After(max(at.Sub(now), time.Microsecond), ln.drive)
}

// replyError is what a client makes of an answer.
func replyError(r sim.Reply) error {
	switch {
	case r.Lost:
		return errNoReply
	case r.Code != 0:
		return r.Code
	}
	return nil
}

func (ln *simLane) send(s *simSlot, w *write) {
	if w.id == 0 {
		w.id = s.ident.take()
	}
	to := w.owner.(*simWrite).to
	ln.port.Say("request %d (again: %t) to node %d", w.id, w.ambiguous, s.number)
	s.conn.Send(w.id, to.Batch(), func(r sim.Reply) {
		w.call.err, w.wrote, w.body = nil, wroteAll, nil
		w.reply = wire.ReplyHeader{Operation: wire.OpSendMessages, Status: r.Code}
		switch {
		case r.Lost:
			w.call.err = errNoReply
		case r.Code == 0:
			w.body = (&wire.SendConfirmations{Confirmations: []wire.SendConfirmation{{BaseOffset: r.Offset}}}).Append(nil)
		}
		var fx effects
		ln.core.answered(w, ln.now(), &fx)
		ln.apply(&fx)
		ln.drive()
	})
}

func (ln *simLane) apply(fx *effects) {
	now := ln.now()
	if fx.refresh {
		ln.route.refused(fx.refuser.node, now)
	}
	if fx.refused != nil {
		ln.route.refused(fx.refused.node, now)
	}
	if fx.admitted != nil {
		ln.route.admitted(fx.admitted.node, now)
	}
	if fx.suspect != nil {
		ln.suspect(fx.suspect)
	}
	for _, w := range fx.told {
		w.who.told(w.write, w.outcome)
	}
	for _, w := range fx.released {
		w.owner.released(w)
	}
}

// suspect looks who leads by now. When it is another node, what is in flight is given a moment.
func (ln *simLane) suspect(l *link) {
	ln.lookup(func() {
		for _, s := range ln.slots {
			if s.link == l && ln.route.node != nil && ln.route.node != l.node {
				conn := s.conn
				l.over.Store(true)
				ln.port.After(drainGrace, conn.Close)
			}
		}
		ln.drive() // there may be another way now
	})
}

// current is the way to who leads, nil when there is none yet.
func (ln *simLane) current(w want) *simSlot {
	var s *simSlot
	for _, o := range ln.slots[1:] {
		if o.conn != nil && o.conn.Over() {
			o.link.over.Store(true)
			o.link, o.conn = nil, nil
		}
		if o.leaving != nil && o.leaving.Over() {
			o.leaving = nil
		}
		if o.node == ln.route.node {
			s = o
		}
	}
	if s == nil {
		ln.resolve(false)
		return nil
	}
	if w.carry != nil && s.ident != w.carry {
		ln.carry(w.carry, s)
	}
	if s.conn == nil {
		for _, o := range ln.slots {
			if o.leaving != nil {
				ln.wake(ln.now().Add(time.Millisecond))
				return nil // one connection at a time has an identity
			}
		}
		if !ln.caps.whippet {
			s.ident = newIdentity()
		}
		if s.conn = ln.port.Dial(s.number, s.ident.client); s.conn == nil {
			ln.resolve(true)
			ln.wake(ln.now().Add(50 * time.Millisecond))
			return nil
		}
		if !ln.caps.barrier {
			s.conn.Free()
		}
		s.link = &link{ident: s.ident, node: s.node, caps: ln.caps}
	}
	if !s.link.usable() {
		ln.wake(ln.now().Add(10 * time.Millisecond))
		return nil
	}
	return s
}

// carry brings an identity to another node.
func (ln *simLane) carry(ident *identity, to *simSlot) {
	for _, s := range ln.slots {
		if s.ident == ident || s == to {
			if s.conn != nil {
				s.link.over.Store(true)
				s.conn.Close()
				s.leaving, s.conn, s.link = s.conn, nil, nil
			}
			s.ident = newIdentity()
		}
	}
	to.ident = ident
}

// resolve has the route looked up, now or when that is due.
func (ln *simLane) resolve(down bool) {
	if ln.looks {
		return
	}
	lookup, until := ln.route.step(down, ln.now())
	if lookup {
		ln.lookup(ln.drive)
	} else {
		ln.wake(until)
	}
}

func (ln *simLane) lookup(then func()) {
	if ln.looks {
		return
	}
	ln.looks = true
	src := sourceCoordinator
	if ln.lookups++; ln.lookups%2 == 0 {
		src = sourcePeer
	}
	asked := ln.now()
	ln.question(func(r sim.Reply) {
		ln.looks = false
		err := replyError(r)
		switch now, code := ln.now(), codeOf(err); {
		case err == nil && r.Leader != 0:
			ln.route.hint(ln.slots[r.Leader].node, src, asked, now)
		case code != 0:
			ln.route.refusedLookup(code, now)
		default:
			ln.route.failed(now)
		}
		then()
	})
}

// question asks some node who leads.
func (ln *simLane) question(done func(sim.Reply)) {
	s := ln.slots[ln.port.Between(1, time.Duration(ln.port.Nodes()))]
	if s.ask == nil || s.ask.Over() {
		s.ask = ln.port.Dial(s.number, wire.NewID())
	}
	if s.ask == nil {
		ln.port.After(10*time.Millisecond, func() { done(sim.Reply{Lost: true}) })
		return
	}
	s.ask.Route(done)
}
