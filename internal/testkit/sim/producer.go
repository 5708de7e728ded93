package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// producer is a client that sends. It has one identity; what has an unknown outcome (57, a lost connection) it repeats under the same
// number, what was not accepted (58) under a new one, all in the order of the calls. Any other error ends a write: it was not applied,
// unless an earlier attempt had an unknown outcome, which then stays unknown.
type producer struct {
	c       *cluster
	number  uint32
	id      wire.U128
	request uint64
	conns   map[uint64]*conn
	window  int // sends in flight
	pause   time.Duration
	// repeats is for those who send everything under one number, over a new identity with each connection: what such a
	// client repeats may be there twice.
	repeats bool
	lanes   []*lane
	favours replica.GroupID // where it sends to for a while: other partitions have a rest
	stopped bool
}

// lane is what a producer sends to one partition. After anything but a success it waits until everything under way is
// answered, asks who leads, and goes on from the oldest.
type lane struct {
	p        *producer
	id       replica.GroupID
	writes   []*write // not acknowledged, oldest first
	count    uint64
	inFlight int
	drains   bool
	asking   bool
	closed   bool
	leader   uint64
	sender   Sender          // of another client; nil = the lane sends itself
	ended    map[uint64]bool // writes that ended with an error, and whether they may still come up
}

type write struct {
	mark    mark
	batch   wire.Batch
	request uint64 // 0 = not sent yet, or refused
	unknown bool   // it may be there
	flying  bool
}

func (c *cluster) addProducer() {
	w := c.w
	p := &producer{
		c: c, number: uint32(len(c.producers)), conns: map[uint64]*conn{}, window: 1 + w.rng.IntN(16), repeats: w.chance(4),
		pause: w.between(20*time.Millisecond, 100*time.Millisecond),
	}
	p.id = wire.U128{Lo: uint64(p.number), Hi: 1}
	if p.repeats {
		p.window = 1
	}
	c.producers = append(c.producers, p)
	p.produce()
}

// produce sends something now and then.
func (p *producer) produce() {
	w := p.c.w
	if p.stopped {
		return
	}
	w.after(w.between(0, 2*p.pause), p.produce)
	ids := p.c.partitions()
	if len(ids) == 0 || w.now < p.c.rest {
		return
	}
	if w.chance(50) || !slices.Contains(ids, p.favours) {
		p.favours = ids[w.rng.IntN(len(ids))]
	}
	l := p.lane(p.favours)
	if len(l.writes) >= 2*p.window {
		return
	}
	l.count++
	x := &write{mark: mark{p.number, l.count, 0}, batch: p.batch(l.count)}
	l.writes = append(l.writes, x)
	if l.sender != nil {
		l.sender.Push(&Write{l, x})
		return
	}
	l.pump()
}

func (p *producer) lane(id replica.GroupID) *lane {
	for _, l := range p.lanes {
		if l.id == id {
			return l
		}
	}
	l := &lane{p: p, id: id, leader: 1, ended: map[uint64]bool{}}
	if p.c.senders != nil && !p.repeats && p.number%2 == 0 {
		l.sender = p.c.senders(&Port{l})
	}
	p.lanes = append(p.lanes, l)
	return l
}

func (p *producer) batch(write uint64) wire.Batch {
	w := p.c.w
	messages := make([]wire.Message, 1+w.rng.IntN(3))
	padding := make([]byte, w.rng.IntN(200))
	for i := range messages {
		payload := mark{p.number, write, uint32(i)}.append(make([]byte, 0, markBytes+len(padding)))
		messages[i] = wire.Message{ID: wire.U128{Lo: write, Hi: uint64(p.number) + 1}, OriginTimestamp: epoch + uint64(w.now.Microseconds()),
			Payload: append(payload, padding...)}
	}
	b, err := wire.BuildBatch(nil, messages)
	if err != nil {
		w.fail("build a batch: %v", err)
	}
	return wire.Batch(b)
}

// conn is the connection to a node, nil when there is none.
func (p *producer) conn(node uint64) *conn {
	k := p.conns[node]
	if k == nil || k.over {
		if p.repeats {
			p.id.Hi++ // a new identity with each login
		}
		k = p.c.dial(p.c.nodes[node-1], p.id)
		p.conns[node] = k
	}
	return k
}

func (l *lane) pump() {
	for !l.asking && !l.closed && !(l.drains && l.inFlight > 0) {
		at := slices.IndexFunc(l.writes, func(w *write) bool { return !w.flying })
		switch {
		case at < 0 || l.inFlight >= l.p.window:
			return
		case l.drains || l.leader == 0:
			l.ask()
			return
		}
		k := l.p.conn(l.leader)
		if k == nil {
			l.drains = true
			continue
		}
		l.send(k, l.writes[at])
	}
}

// ask finds out who leads, from any node.
func (l *lane) ask() {
	w := l.p.c.w
	l.asking = true
	again := func() { w.after(w.between(10*time.Millisecond, 100*time.Millisecond), l.ask) }
	first := l.leader
	if first == 0 || w.chance(3) {
		first = 1 + w.rng.Uint64N(uint64(len(l.p.c.nodes)))
	}
	k := l.p.conn(first)
	if k == nil {
		l.leader = 0
		again()
		return
	}
	k.route(l.id, func(a answer) {
		switch {
		case a.gone:
			l.close()
		case a.lost || a.code != 0 || a.leader == 0:
			l.leader = 0
			again()
		case a.leader != first:
			// That node's barrier has to be lifted too.
			l.leader = a.leader
			again()
		default:
			l.leader, l.asking, l.drains = a.leader, false, false
			l.pump()
		}
	})
}

func (l *lane) send(k *conn, x *write) {
	if x.request == 0 {
		l.p.request++
		x.request = l.p.request
	}
	request := x.request
	if l.p.repeats {
		request = 1
	}
	x.flying = true
	l.inFlight++
	l.say("write %d to node %d under number %d", x.mark.write, k.n.id, request)
	k.send(l.id, request, slices.Clone(x.batch), func(a answer) {
		x.flying = false
		l.inFlight--
		l.answered(x, a)
		l.pump()
	})
}

func (l *lane) say(format string, args ...any) {
	if w := l.p.c.w; w.detail {
		w.tell(fmt.Sprintf("prod. %d", l.p.number), "group %s: %s", l.id, fmt.Sprintf(format, args...))
	}
}

func (l *lane) answered(x *write, a answer) {
	l.say("write %d: %v", x.mark.write, a)
	switch {
	case a.gone:
		l.close()
	case a.lost || a.code == wire.ErrTransientNotCommitted:
		x.unknown, l.drains = true, true
	case a.code == wire.ErrTransientNotAccepted:
		if !x.unknown {
			x.request = 0
		}
		l.drains = true
	case a.code != 0:
		l.drains = true
		l.end(x, x.unknown)
	default:
		l.stored(x, a.offset)
		if w := l.p.c.w; !l.p.repeats && w.chance(20) {
			w.after(w.between(0, 20*time.Second), func() { l.replayLate(x, a.offset) })
		}
	}
}

// replayLate sends a write again long after it was stored: by then the primary may know of it from a checkpoint only.
func (l *lane) replayLate(x *write, offset uint64) {
	c := l.p.c
	primary := c.leader(l.id)
	if primary == nil || l.p.stopped || c.w.now < c.rest {
		return
	}
	k := c.dial(primary, l.p.id)
	k.send(l.id, x.request, slices.Clone(x.batch), func(a answer) {
		if !a.lost && a.code == 0 && a.offset != offset {
			c.ledger(l.id).fail("group %s: write %d of producer %d has offset %d, and its replay %d",
				l.id, x.mark.write, l.p.number, offset, a.offset)
		}
		k.lose()
	})
}

func (l *lane) stored(x *write, offset uint64) {
	l.p.c.acks++
	l.p.c.ledger(l.id).acknowledged(x.mark, offset)
	l.remove(x)
}

// end is for a write that its producer has an error for.
func (l *lane) end(x *write, unknown bool) {
	l.ended[x.mark.write] = unknown && (l.p.repeats || x.mark.write > l.p.c.ledger(l.id).last[l.p.number])
	l.remove(x)
}

func (l *lane) remove(x *write) {
	l.writes = slices.DeleteFunc(l.writes, func(o *write) bool { return o == x })
}

// close ends the lane: its partition was deleted.
func (l *lane) close() {
	l.closed = true
	l.writes = nil
	l.checkGone()
}

func (l *lane) checkGone() {
	if !l.p.c.ledger(l.id).deleted {
		l.p.c.w.fail("group %s: a node says that it was deleted, which nobody asked for", l.id)
	}
}
