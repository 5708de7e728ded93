package sim

import (
	"context"
	"errors"
	"io"
	"iter"
	"math"
	"net"
	"slices"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// pipe is one direction between two nodes: a connection that one has dialled and the other reads. What is sent arrives in
// order or, when the connection breaks, not at all; both sides learn of that in their own time. Appends have an order of their own.
type pipe struct {
	from, to   *node
	ends       [2]*replica.Host // the processes that have opened the connection; their successors cannot use it
	open       bool
	number     int           // of the connection
	last       time.Duration // when the newest frame arrives
	lastAppend time.Duration // and the newest append
	cut        bool          // nothing gets through
	stalled    []func()      // what waits for that, until the connection is given up
	lossy      int           // one message of so many is lost, late, or comes twice; 0 = none
}

const (
	// silentAfter is how long a connection lives on without getting anything through.
	silentAfter = time.Second
	// redialEvery is about how often a lost connection is tried again.
	redialEvery = 100 * time.Millisecond
)

// delay is that of a frame: mostly that of a switch, sometimes that of a full queue.
func (w *world) delay() time.Duration {
	switch {
	case w.chance(500):
		return w.between(0, 80*time.Millisecond)
	case w.chance(20):
		return w.between(0, 5*time.Millisecond)
	}
	return w.between(50*time.Microsecond, 500*time.Microsecond)
}

// dial opens the connection when both nodes are there and know each other.
func (p *pipe) dial() {
	w := p.from.w
	defer w.after(w.between(redialEvery/2, 3*redialEvery/2), p.dial)
	if p.open || !p.from.up() || !p.to.up() || p.cut || p.back().cut {
		return
	}
	from, to := p.from.host.Self(), p.to.host.Self()
	if !admit(p.to, p.from, from) || !admit(p.from, p.to, to) {
		return
	}
	p.open, p.stalled, p.ends = true, nil, [2]*replica.Host{p.from.host, p.to.host}
	p.number++
	p.to.host.Connected(from)
	p.to.stir()
}

// admit reports whether a node takes another one for what it says it is. One with an outdated directory hears of it.
func admit(n, other *node, hello replica.Peer) bool {
	hello.Node = other.id
	err := n.host.AdmitPeer(hello)
	if err == nil {
		return true
	}
	n.say("refuses node %d: %v", other.id, err)
	if errors.Is(err, nodedir.ErrOutdated) {
		if err := other.host.Outdated(hello.Directory); err != nil {
			other.say("its outdated directory could not be recorded: %v", err)
		}
		other.stir()
	}
	return false
}

func (p *pipe) back() *pipe { return p.from.c.pipes[[2]uint64{p.to.id, p.from.id}] }

// shut ends the connection. What is on its way is lost.
func (p *pipe) shut() {
	if !p.open {
		return
	}
	p.open, p.stalled = false, nil
	p.number++
	if p.from.up() {
		p.from.host.Lost(p.to.id)
		p.from.stir()
	}
}

// shutSoon is for when one side has gone: the kernel of its machine tells the other one.
func (p *pipe) shutSoon() {
	number := p.number
	p.from.w.after(p.from.w.between(0, 10*time.Millisecond), func() {
		if p.number == number {
			p.shut()
		}
	})
}

// block lets nothing through any more, or lets it through again: then what was stalled arrives late, unless the
// connection was given up.
func (p *pipe) block(cut bool) {
	w := p.from.w
	p.cut = cut
	if !cut {
		stalled := p.stalled
		p.stalled = nil
		for _, f := range stalled {
			f()
		}
		return
	}
	number := p.number
	w.after(silentAfter+w.between(0, silentAfter/2), func() {
		if p.cut && p.number == number {
			p.shut()
			p.back().shut()
		}
	})
}

// send has something arrive. It reports false when there is no connection.
func (p *pipe) send(arrive func()) bool { return p.sendAfter(&p.last, arrive) }

// sendMessages delays the appends independently of the other messages.
func (p *pipe) sendMessages(ms []replica.Message) {
	for _, last := range []*time.Duration{&p.last, &p.lastAppend} {
		part := slices.DeleteFunc(slices.Clone(ms), func(m replica.Message) bool {
			return (m.Raft.GetType() == raftpb.MsgApp) != (last == &p.lastAppend)
		})
		if len(part) > 0 {
			p.sendAfter(last, func() { p.to.host.Step(p.from.id, part) })
		}
	}
}

func (p *pipe) sendAfter(last *time.Duration, arrive func()) bool {
	if !p.open || p.from.host != p.ends[0] {
		return false
	}
	w, number := p.from.w, p.number
	*last = max(*last+time.Microsecond, w.now+w.delay())
	w.at(*last, func() { p.arrive(number, arrive) })
	return true
}

func (p *pipe) arrive(number int, f func()) {
	switch {
	case p.number != number || !p.to.up() || p.to.host != p.ends[1]:
	case p.cut:
		p.stalled = append(p.stalled, func() { p.arrive(number, f) })
	default:
		f()
		p.to.stir()
	}
}

// port is a node's end of all its pipes: replica.Transport, Controls and Bulk.
type port struct{ n *node }

var (
	_ replica.Transport = port{}
	_ replica.Controls  = port{}
	_ replica.Bulk      = port{}
)

func (t port) pipe(to uint64) *pipe { return t.n.c.pipes[[2]uint64{t.n.id, to}] }

// Send implements replica.Transport.
func (t port) Send(to uint64, ms []replica.Message) {
	p := t.pipe(to)
	if t.n.disk.dead || p == nil {
		return
	}
	sent := make([]replica.Message, 0, len(ms))
	for _, m := range ms {
		t.n.promises(m.Group, m.Raft)
		t.n.w.note(uint64(m.Group) ^ uint64(m.Raft.GetType())<<32 ^ m.Raft.GetIndex()<<40 ^ m.Raft.GetTerm()<<56)
		if p.lossy == 0 || !t.n.w.chance(p.lossy) {
			sent = append(sent, replica.Message{Group: m.Group, Raft: copied(m.Raft)})
		} else if !straggles(m.Raft) || t.n.w.chance(2) {
			p.lose()
		} else {
			late := []replica.Message{{Group: m.Group, Raft: copied(m.Raft)}}
			if t.n.w.chance(2) {
				sent = append(sent, late[0]) // it arrives twice
			}
			t.n.w.after(t.n.w.between(0, 50*time.Millisecond), func() { p.sendMessages(late) })
		}
	}
	if w := t.n.w; p.lossy != 0 && w.chance(20*p.lossy) {
		p.lastAppend = max(p.lastAppend, w.now+w.between(0, 2*silentAfter)) // a backlog
	}
	p.sendMessages(sent)
}

// lose tells the sender that a queue was full, and that something was dropped.
func (p *pipe) lose() {
	n := p.from
	n.later(time.Millisecond, func() {
		n.host.Lost(p.to.id)
		n.stir()
	})
}

// straggles reports whether a message may come late, out of order, or twice: those of raft that copy the log, and those of
// elections. Control frames, transfers and what the replicas tell each other beside raft rely on the order of their link.
func straggles(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp:
		return m.Context == nil
	}
	return false
}

// copied is the message that the other side decodes. It shares what neither changes.
func copied(m *raftpb.Message) *raftpb.Message {
	return &raftpb.Message{
		Type: m.Type, To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index, Entries: m.Entries, Commit: m.Commit,
		Vote: m.Vote, Snapshot: m.Snapshot, Reject: m.Reject, RejectHint: m.RejectHint, Context: m.Context,
	}
}

// Control implements replica.Controls.
func (t port) Control(to uint64, kind uint8, shard uint16, body []byte) bool {
	p := t.pipe(to)
	if t.n.disk.dead || p == nil {
		return false
	}
	body = append([]byte(nil), body...)
	return p.send(func() { p.to.host.Control(p.from.id, kind, shard, body) })
}

// DialBulk implements replica.Bulk. The other side is a coroutine that runs while this one waits for it.
func (t port) DialBulk(_ context.Context, to uint64) (net.Conn, error) {
	p := t.pipe(to)
	if p == nil || p.cut || p.back().cut || !p.to.up() || p.to.paused {
		return nil, errors.New("no connection")
	}
	c := &bulkConn{left: math.MaxInt}
	if w := t.n.w; !t.n.c.calm && w.chance(8) {
		c.left = w.rng.IntN(2 * int(t.n.c.segment))
	}
	if bytes, limited := t.n.throttle(); limited {
		c.left = min(c.left, bytes)
	}
	host, from := p.to.host, t.n.id
	c.serve, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		host.ServeBulk(context.Background(), from, &bulkServer{c: c, yield: yield})
	})
	return c, nil
}

// bulkConn is the dialler's end of a connection for copying.
type bulkConn struct {
	there, back []byte
	left        int // bytes that arrive before it breaks
	serve       func() (struct{}, bool)
	stop        func()
}

func (c *bulkConn) Read(b []byte) (int, error) {
	if c.left == 0 {
		return 0, syscall.ECONNRESET
	}
	if len(c.back) == 0 {
		c.serve()
	}
	n, err := take(b[:min(len(b), c.left)], &c.back)
	c.left -= n
	return n, err
}

func (c *bulkConn) Write(b []byte) (int, error) {
	c.there = append(c.there, b...)
	return len(b), nil
}

func (c *bulkConn) Close() error {
	c.stop()
	return nil
}

// bulkServer is the other end.
type bulkServer struct {
	c     *bulkConn
	yield func(struct{}) bool
}

func (s *bulkServer) Read(b []byte) (int, error) {
	for len(s.c.there) == 0 {
		if !s.yield(struct{}{}) {
			return 0, io.EOF
		}
	}
	return take(b, &s.c.there)
}

func (s *bulkServer) Write(b []byte) (int, error) {
	s.c.back = append(s.c.back, b...)
	return len(b), nil
}

func (s *bulkServer) Close() error { return nil }

func take(b []byte, from *[]byte) (int, error) {
	if len(*from) == 0 {
		return 0, io.EOF
	}
	n := copy(b, *from)
	*from = (*from)[n:]
	return n, nil
}

// Deadlines and addresses mean nothing here.

func (*bulkConn) LocalAddr() net.Addr                { return nil }
func (*bulkConn) RemoteAddr() net.Addr               { return nil }
func (*bulkConn) SetDeadline(time.Time) error        { return nil }
func (*bulkConn) SetReadDeadline(time.Time) error    { return nil }
func (*bulkConn) SetWriteDeadline(time.Time) error   { return nil }
func (*bulkServer) LocalAddr() net.Addr              { return nil }
func (*bulkServer) RemoteAddr() net.Addr             { return nil }
func (*bulkServer) SetDeadline(time.Time) error      { return nil }
func (*bulkServer) SetReadDeadline(time.Time) error  { return nil }
func (*bulkServer) SetWriteDeadline(time.Time) error { return nil }
