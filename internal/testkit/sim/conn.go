package sim

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// conn is a client's connection to a node. Both directions keep their order. What is under way when it breaks has an
// unknown outcome.
type conn struct {
	w      *world
	n      *node
	client wire.U128
	run    int // of the node's process
	since  time.Duration
	broken bool
	over   bool          // and the client knows
	there  time.Duration // when the newest request arrives
	back   time.Duration // when the newest answer does
	calls  []*exchange   // unanswered, oldest first

	// What the node keeps for the connection.
	barriers map[replica.GroupID]*atomic.Bool
	taken    map[uint64]bool // request numbers of partition operations, see number
	reused   bool
	free     bool // nothing is refused for what was refused before
}

// exchange is a request and its answer.
type exchange struct {
	done  func(answer)
	ended bool
}

// answer is what a client hears.
type answer struct {
	lost   bool // the connection broke first
	code   wire.ErrorCode
	gone   bool   // there is no such partition any more
	leader uint64 // node, 0 = unknown
	offset uint64
	stored bool // there is such an offset
	// generation is the purge that the offset comes after.
	generation uint64
	count      uint32
	result     metadata.Result   // of a command
	as         *metadata.Catalog // that the node had then
}

func (a answer) String() string {
	switch {
	case a.lost:
		return "the connection was lost"
	case a.code != 0:
		return a.code.Error()
	}
	return fmt.Sprintf("done, offset %d", a.offset)
}

// patience is how long a client waits for an answer at most before it gives the connection up.
const patience = 5 * time.Second

// doNotWait is for calls that begin something and then wait for it, which a run on one goroutine cannot.
var doNotWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// dial opens a connection; nil when the node is not there.
func (c *cluster) dial(n *node, client wire.U128) *conn {
	if !n.up() {
		return nil
	}
	k := &conn{
		w: c.w, n: n, client: client, run: n.run, since: c.w.now,
		barriers: map[replica.GroupID]*atomic.Bool{}, taken: map[uint64]bool{},
	}
	c.conns = append(c.conns, k)
	return k
}

// call has the node do something; done is called once. The node may answer at any later time, or never.
func (k *conn) call(do func(answered func(answer)), done func(answer)) {
	x := &exchange{done: done}
	k.calls = append(k.calls, x)
	if k.broken {
		return // the client hears of it with the rest
	}
	told := false
	answered := func(a answer) {
		if told {
			k.w.fail("node %d: a request got two outcomes", k.n.id)
		}
		told = true
		if k.n.disk.dead || k.n.run != k.run {
			return
		}
		k.back = max(k.back+time.Microsecond, k.w.now+k.w.delay())
		k.w.at(k.back, func() {
			if !k.broken {
				k.end(x, a)
			}
		})
	}
	k.there = max(k.there+time.Microsecond, k.w.now+k.w.delay())
	k.w.at(k.there, func() { k.arrive(func() { do(answered) }) })
	k.w.after(k.w.between(patience/10, patience), func() {
		if !x.ended && !k.broken {
			k.lose()
		}
	})
}

func (k *conn) arrive(f func()) {
	switch {
	case !k.n.up() || k.n.run != k.run:
	case k.n.paused:
		k.n.waiting = append(k.n.waiting, func() { k.arrive(f) })
	default:
		f()
		k.n.stir()
	}
}

func (k *conn) end(x *exchange, a answer) {
	if x.ended {
		return
	}
	x.ended = true
	for i, o := range k.calls {
		if o == x {
			k.calls = append(k.calls[:i], k.calls[i+1:]...)
			break
		}
	}
	x.done(a)
}

// lose breaks the connection. The client notices a little later. What it has sent may still arrive.
func (k *conn) lose() {
	if k.broken {
		return
	}
	k.broken = true
	k.w.after(k.w.between(0, 10*time.Millisecond), func() {
		k.over = true
		for len(k.calls) > 0 {
			k.end(k.calls[0], answer{lost: true})
		}
	})
}

// number is the one under which a partition remembers an operation, 0 = under none. A client that uses a number again
// without being told 57 or 58 means something new, and its numbers mean nothing on this connection from then on.
func (k *conn) number(request uint64) uint64 {
	k.reused = k.reused || k.taken[request]
	k.taken[request] = true
	if k.reused {
		return 0
	}
	return request
}

func (k *conn) settle(request uint64, code wire.ErrorCode) {
	if code == wire.ErrTransientNotAccepted || code == wire.ErrTransientNotCommitted {
		delete(k.taken, request)
	}
}

func (k *conn) barrier(id replica.GroupID) *atomic.Bool {
	f := k.barriers[id]
	if f == nil || k.free {
		f = new(atomic.Bool)
		k.barriers[id] = f
	}
	return f
}

// The rest is what a node does with a request. It runs on the node's side.

// find is a running partition; else how the request is answered.
func (n *node) find(id replica.GroupID) (*part, answer) {
	p := n.parts[id]
	switch cat := n.meta.Catalog(); {
	case p != nil && !p.gone && p.group != nil:
		return p, answer{}
	case cat.Bootstrapped() && cat.Index() >= id.Created() && (p == nil || p.gone) && (n.c.elastic == nil || !hasGroup(cat, id)):
		return nil, answer{code: wire.ErrResourceNotFound, gone: true}
	}
	return nil, answer{code: wire.ErrTransientNotAccepted}
}

func hasGroup(cat *metadata.Catalog, id replica.GroupID) bool {
	for mp := range cat.Replicated() {
		if mp.Group() == id {
			return true
		}
	}
	return false
}

// route asks who leads, and lifts the barrier of the connection.
func (k *conn) route(id replica.GroupID, done func(answer)) {
	k.call(func(answered func(answer)) {
		k.barrier(id).Store(false)
		g := k.n.metaRaft
		if id != replica.MetadataGroup {
			p, refusal := k.n.find(id)
			if p == nil {
				answered(refusal)
				return
			}
			g = p.group
		}
		answered(answer{leader: g.Status().Leader})
	}, done)
}

// send appends a batch, which it owns from now on.
func (k *conn) send(id replica.GroupID, request uint64, batch wire.Batch, done func(answer)) {
	k.call(func(answered func(answer)) {
		barrier := k.barrier(id)
		number := k.number(request)
		refuse := func(a answer) {
			barrier.Store(true)
			k.settle(request, a.code)
			answered(a)
		}
		if barred := k.n.c.barred; barred > 0 && k.since > barred {
			refuse(answer{code: wire.ErrUnauthorized})
			return
		} else if barred > 0 {
			defer k.lose() // thrown out, it does not hear what comes of this
		}
		p, refusal := k.n.find(id)
		if p == nil {
			refuse(refusal)
			return
		}
		s := &partition.Send{Client: k.client, Request: number, Batch: batch, Barrier: barrier, Done: func(s *partition.Send) {
			if code := partition.StatusOf(s.Err); code != 0 {
				refuse(answer{code: code})
				return
			}
			answered(answer{offset: s.BaseOffset})
		}}
		if err := s.Verify(); err != nil {
			k.w.fail("a batch is not valid: %v", err)
		}
		if err := p.group.TrySubmit(s); err != nil {
			refuse(answer{code: wire.ErrTransientNotAccepted})
		}
	}, done)
}

// requester identifies a consumer or a group member.
type requester struct {
	kind       wire.ConsumerKind
	key        uint32
	position   uint64 // of the metadata, which the node has to know
	generation uint64 // of the group, in which the member polls
}

// begin has a reader begin an operation on a partition, which a member of a group may only on its own.
func (k *conn) begin(p *part, r requester, poll bool) (t *partition.Turn, refusal answer) {
	if r.kind != wire.ConsumerGroup {
		return nil, answer{}
	}
	if k.n.meta.Applied() < r.position || !k.n.knowsOwners(p) {
		return nil, answer{code: wire.ErrTransientNotAccepted}
	}
	t = p.machine.Begin(r.key, k.client, func() bool {
		g, id := consumerGroup(k.n.meta.Catalog(), p.id, r.key)
		if g == nil {
			return false
		}
		owns, polls := g.Member(k.client).Owns(id)
		return polls || owns && !poll
	})
	if t == nil {
		return nil, answer{code: wire.ErrConsumerGroupPartitionNotOwned}
	}
	return t, answer{}
}

// consumerGroup finds a group of a partition's topic in a catalog, and the partition's number in the topic.
func consumerGroup(cat *metadata.Catalog, id replica.GroupID, group uint32) (*metadata.Group, uint32) {
	for t, mp := range cat.Partitions() {
		if mp.Group() == id {
			return t.Group(wire.ID(group)), mp.ID
		}
	}
	return nil, 0
}

// write stores or deletes an offset.
func (k *conn) write(id replica.GroupID, request uint64, op partition.WriteOp, r requester, offset uint64, done func(answer)) {
	k.call(func(answered func(answer)) {
		number := k.number(request)
		tell := func(a answer) {
			k.settle(request, a.code)
			answered(a)
		}
		p, refusal := k.n.find(id)
		if p == nil {
			tell(refusal)
			return
		}
		turn, refusal := k.begin(p, r, false)
		if refusal.code != 0 {
			tell(refusal)
			return
		}
		w := &partition.OffsetWrite{Client: k.client, Request: number, Op: op, Kind: r.kind, Key: r.key, Offset: offset, Turn: turn}
		if r.kind == wire.ConsumerGroup {
			if g, _ := consumerGroup(k.n.meta.Catalog(), id, r.key); g.Rebalanced(r.generation) {
				w.Op = partition.RaiseOffset
			}
		}
		w.Done = func(w *partition.OffsetWrite) {
			generation := p.machine.Stats().Generation
			// What a raise has left is not known here; the next poll shows it.
			if w.Err == nil && !w.Duplicate && r.kind == wire.ConsumerGroup && w.Op == partition.StoreOffset {
				k.n.c.ledger(id).stores(k.n, generation, r.key, w.Index, offset)
			}
			p.storing = slices.DeleteFunc(p.storing, func(o *partition.OffsetWrite) bool { return o == w })
			turn.End(0)
			tell(answer{code: partition.StatusOf(w.Err), generation: generation})
		}
		if err := p.group.TrySubmit(w); err != nil {
			turn.End(0)
			tell(answer{code: wire.ErrTransientNotAccepted})
		} else if r.kind == wire.ConsumerGroup && p.group.Status().Ready { // one from before is refused
			p.storing = append(p.storing, w)
		}
	}, done)
}

// proven calls back when the node has proof that it leads the partition; else it refuses.
func (k *conn) proven(id replica.GroupID, answered func(answer), read func(p *part)) {
	p, refusal := k.n.find(id)
	if p == nil {
		answered(refusal)
		return
	}
	if err := p.group.VerifyLeader(doNotWait); err != nil {
		answered(answer{code: wire.ErrTransientNotAccepted})
		return
	}
	read(p)
}

// poll reads messages, at the primary or as this node has them.
func (k *conn) poll(id replica.GroupID, primary bool, q partition.PollQuery, done func(answer)) {
	k.call(func(answered func(answer)) {
		read := func(p *part) { answered(k.n.read(p, q)) }
		if primary {
			k.proven(id, answered, read)
		} else if p, refusal := k.n.find(id); p == nil {
			answered(refusal)
		} else {
			read(p)
		}
	}, done)
}

// read polls a partition as this node has it.
func (n *node) read(p *part, q partition.PollQuery) answer {
	var r partition.PollResult
	defer r.Release()
	if err := p.machine.Poll(q, &r); err != nil {
		n.pollFailed(p, err)
		return answer{code: wire.ErrTransientNotAccepted}
	}
	l, generation := n.c.ledger(p.id), p.machine.Stats().Generation
	return answer{offset: r.CurrentOffset, count: l.read(n, l.era(generation), &r), generation: generation}
}

// pollNext reads on for a member of a group.
func (k *conn) pollNext(id replica.GroupID, r requester, done func(answer)) {
	k.call(func(answered func(answer)) {
		k.proven(id, answered, func(p *part) {
			turn, refusal := k.begin(p, r, true)
			if refusal.code != 0 {
				answered(refusal)
				return
			}
			var out partition.PollResult
			defer out.Release()
			err := p.machine.Poll(partition.PollQuery{Strategy: wire.PollingStrategy{Kind: wire.StrategyNext}, Count: 100, MaxBytes: 1 << 16,
				Kind: r.kind, Key: r.key}, &out)
			turn.End(out.Last + min(1, uint64(out.Count)))
			if err != nil {
				k.n.pollFailed(p, err)
				answered(answer{code: wire.ErrTransientNotAccepted})
				return
			}
			l, generation := k.n.c.ledger(id), p.machine.Stats().Generation
			l.serves(k.n, generation, r.key, k.client, &out)
			answered(answer{offset: out.First, count: l.read(k.n, l.era(generation), &out), generation: generation})
		})
	}, done)
}

// catalog gives the node's metadata, when it is at a position.
func (k *conn) catalog(position uint64, done func(answer)) {
	k.call(func(answered func(answer)) {
		if k.n.meta.Applied() < position {
			answered(answer{code: wire.ErrTransientNotAccepted})
			return
		}
		answered(answer{as: k.n.meta.Catalog()})
	}, done)
}

// stored reads a stored offset at the primary.
func (k *conn) stored(id replica.GroupID, key uint32, done func(answer)) {
	k.call(func(answered func(answer)) {
		k.proven(id, answered, func(p *part) {
			offset, ok := p.machine.Offset(wire.ConsumerSingle, key)
			answered(answer{offset: offset, stored: ok, generation: p.machine.Stats().Generation})
		})
	}, done)
}

// commit proposes a command for the metadata.
func (k *conn) commit(command func(k *conn) *metadata.Command, done func(answer)) {
	k.call(func(answered func(answer)) {
		cmd := command(k)
		if cmd == nil {
			answered(answer{code: wire.ErrTransientNotAccepted})
			return
		}
		cmd.Client, cmd.Node, cmd.Now = k.client, uint8(k.n.id-1), k.n.clock.Now()
		cmd.Done = func(r metadata.Result) { answered(answer{code: r.Code(), result: r, as: k.n.meta.Catalog()}) }
		if err := k.n.metaRaft.TrySubmit(cmd); err != nil {
			answered(answer{code: wire.ErrTransientNotAccepted})
		}
	}, done)
}
