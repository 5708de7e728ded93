package sim

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Sender is what a client does to get a producer's writes to one partition: in the order of the calls, each once. The simulation has
// one of its own; a package that has another one, and cannot be imported here, gives it to Run.
type Sender interface {
	// Push takes the next write. It ends with Stored or Ended, once.
	Push(w *Write)
}

// Write is a batch of a producer.
type Write struct {
	l *lane
	x *write
}

// Batch is a copy of the write's batch.
func (w *Write) Batch() wire.Batch { return slices.Clone(w.x.batch) }

// Stored says that the write was acknowledged.
func (w *Write) Stored(offset uint64) { w.l.stored(w.x, offset) }

// Ended says that the write has ended with an error, and whether it may be there all the same, or come up later.
func (w *Write) Ended(unknown bool) {
	l := w.l.p.c.ledger(w.l.id)
	if !unknown && w.x.mark.write <= l.last[w.l.p.number] && !l.deleted {
		l.fail("group %s: %v is stored, and its producer is told that it was refused", l.id, w.x.mark)
	}
	w.l.end(w.x, unknown)
}

// Port is what a Sender has of the world.
type Port struct{ l *lane }

// Now is the simulated time.
func (p *Port) Now() time.Duration { return p.l.p.c.w.now }

// After does something later.
func (p *Port) After(d time.Duration, do func()) { p.l.p.c.w.after(d, do) }

// Between is a random time.
func (p *Port) Between(least, most time.Duration) time.Duration {
	return p.l.p.c.w.between(least, most)
}

// Nodes is how many there are. They are called 1 to n.
func (p *Port) Nodes() int { return len(p.l.p.c.nodes) }

// Say adds a line to a detailed trace.
func (p *Port) Say(format string, args ...any) { p.l.say(format, args...) }

// Dial connects to a node under an identity; nil when that is not there.
func (p *Port) Dial(node int, client wire.U128) *Conn {
	if k := p.l.p.c.dial(p.l.p.c.nodes[node-1], client); k != nil {
		return &Conn{p.l, k}
	}
	return nil
}

// Conn is a connection of a Sender.
type Conn struct {
	l *lane
	k *conn
}

// Reply is how a request of a Sender ended.
type Reply struct {
	Lost   bool // the connection broke first
	Code   wire.ErrorCode
	Leader int // 0 = unknown
	Offset uint64
}

func (k *Conn) hear(done func(Reply)) func(answer) {
	return func(a answer) {
		if a.gone {
			k.l.checkGone()
		}
		done(Reply{a.lost, a.code, int(a.leader), a.offset})
	}
}

// Send appends a batch under a request number.
func (k *Conn) Send(request uint64, batch wire.Batch, done func(Reply)) {
	k.k.send(k.l.id, request, batch, k.hear(done))
}

// Route asks who leads the partition, which lifts the barrier of the connection.
func (k *Conn) Route(done func(Reply)) { k.k.route(k.l.id, k.hear(done)) }

// Close ends the connection. What is under way is lost a little later.
func (k *Conn) Close() { k.k.lose() }

// Free has the node treat each write by itself: it refuses none because of one before it.
func (k *Conn) Free() { k.k.free = true }

// Over reports whether the connection has ended, and everything has its outcome.
func (k *Conn) Over() bool { return k.k.over }
