package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// others are nodes 2 and 3 of a cluster, played by the test.
type others struct {
	mu    sync.Mutex
	down  map[uint64]bool
	calls chan *otherCall
}

type otherCall struct {
	to   uint64
	r    *cluster.Request
	body []byte // a copy: the original must stay as it is until done
	done func(*cluster.Reply, error)
}

func (*others) Self() uint64         { return 1 }
func (*others) Others() []uint64     { return []uint64{2, 3} }
func (*others) Alive(uint64) bool    { return true }
func (*others) Starts(uint64) uint64 { return 1 }
func (*others) Run(uint64) uint64    { return 1 }
func (*others) Name(n uint64) string { return fmt.Sprint("n", n) }
func (*others) Find(string) uint64   { return 0 }

func (*others) Unreachable(uint64) bool { return false }
func (*others) Stopped(uint64) bool     { return false }
func (*others) Relayed(uint64) bool     { return false }

func (*others) Departed(uint64) bool              { return false }
func (*others) Condition(uint64) health.Condition { return 0 }
func (o *others) Node(id uint64) health.Node      { return health.NodeOf(o, id) }

var alone = cluster.Standalone("n")

func (*others) Standing(r cluster.MetadataReplica) cluster.Standing { return alone.Standing(r) }

func (*others) DownFor(uint64, time.Duration) bool { return false }

func (o *others) Up(node uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.down[node]
}

func (o *others) Call(to uint64, r *cluster.Request, done func(*cluster.Reply, error)) {
	o.calls <- &otherCall{to, r, slices.Concat(r.Body, r.Batch), done}
}

func (o *others) Ask(context.Context, uint64, *cluster.Request) (*cluster.Reply, error) {
	return nil, transport.ErrNotSent
}

// next is the next call of this node.
func (o *others) next(t *testing.T) *otherCall {
	t.Helper()
	select {
	case c := <-o.calls:
		return c
	case <-time.After(10 * time.Second):
		t.Fatal("no call")
		return nil
	}
}

func (o *others) none(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case c := <-o.calls:
		t.Fatalf("a call to node %d", c.to)
	case <-time.After(d):
	}
}

// confirm answers a call as a primary does.
func (c *otherCall) confirm(base uint64) {
	c.done(&cluster.Reply{Op: 5, Commit: 5, Payload: wire.AppendConfirmation(nil, wire.SendConfirmation{BaseOffset: base})}, nil)
}

// forwardRig is a node of three on which a partition has no leader that it knows
// of, until the test says who it is.
func forwardRig(t *testing.T, wait time.Duration) (*rig, *others, *peer) {
	r, o, p := forwardRigWithSoleMetadata(t, wait)
	r.addLearner(r.parts.Metadata())
	return r, o, p
}

// forwardRigWithSoleMetadata is a forwardRig whose metadata is always known to be current.
func forwardRigWithSoleMetadata(t *testing.T, wait time.Duration) (*rig, *others, *peer) {
	o := &others{calls: make(chan *otherCall, 64), down: map[uint64]bool{}}
	r := newRigWith(t, metadata.Config{Nodes: []uint8{0, 1, 2}}, func(c *Config) { c.Peers, c.Forwarding = o, true },
		func(_ *store.Config, c *route.Config, _ *upkeep.RetentionConfig) { c.Hold = wait })
	p := r.connect()
	t.Cleanup(p.conn.Close)
	p.login()
	for _, req := range []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 1}} {
		if _, err := p.do(req); err != nil {
			t.Fatal(err)
		}
	}
	_, top := r.machine.Catalog().Topic(wire.ID(0), wire.ID(0))
	until(t, "the partition runs", r.parts.Partition(top, top.Partitions[0]).Running)
	return r, o, p
}

// leads says that a node leads the partition, as a refusal's hint would.
func (p *peer) leads(node, term uint64) *sendQueue {
	c := p.conn
	cat := c.b.cfg.Metadata.Catalog()
	_, top := cat.Topic(wire.ID(0), wire.ID(0))
	l := c.sendQueue(top, c.b.partition(top, top.Partitions[0]))
	l.mu.Lock()
	l.cursor.Hint, l.refused = cluster.Hint{Leader: node, Term: term}, 0
	l.mu.Unlock()
	return l
}

// post hands a send over without waiting for its answer.
func (p *peer) post(text string) {
	p.t.Helper()
	p.request++
	p.postUnder(p.request, text)
}

func (p *peer) postUnder(request uint64, text string) {
	p.t.Helper()
	ms, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte(text)}})
	if err != nil {
		p.t.Fatal(err)
	}
	req := &wire.SendMessages{Stream: wire.ID(0), Topic: wire.ID(0), Partitioning: wire.PartitionID(0), Batch: ms}
	if err := p.send(request, req); err != nil {
		p.t.Fatal(err)
	}
}

func (p *peer) wantAnswer(request uint64, code wire.ErrorCode) {
	p.t.Helper()
	if a := p.next(); a.request != request || wire.StatusOf(a.Err) != code {
		p.t.Fatalf("request %d: %v, want request %d with %d", a.request, a.Err, request, code)
	}
}

// Iggy's SDKs do not retry after "not found".
func TestForwardToAReplacedTopicIsRetriable(t *testing.T) {
	t.Parallel()
	r, o, p := forwardRig(t, time.Minute)
	p.leads(2, 3)
	p.post("x")
	call := o.next(t)
	admin := r.connect()
	t.Cleanup(admin.conn.Close)
	admin.login()
	for _, req := range []wire.Request{
		&wire.DeleteTopic{Stream: wire.ID(0), Topic: wire.ID(0)}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 1},
	} {
		_, err := admin.do(req)
		if err != nil {
			t.Fatal(err)
		}
	}
	call.done(&cluster.Reply{Status: wire.ErrResourceNotFound}, nil)
	p.wantAnswer(p.request, wire.ErrTransientNotAccepted)
}

// How a call ends decides what the client is told.
func TestForwardOutcomes(t *testing.T) {
	t.Parallel()
	ok := func(c *otherCall) { c.confirm(7) }
	status := func(code wire.ErrorCode) func(*otherCall) {
		return func(c *otherCall) { c.done(&cluster.Reply{Status: code}, nil) }
	}
	fails := func(err error) func(*otherCall) { return func(c *otherCall) { c.done(nil, err) } }
	refers := func(leader, term uint64) func(*otherCall) {
		return func(c *otherCall) { c.done(cluster.Refusal(cluster.Hint{Leader: leader, Term: term}), nil) }
	}
	r, o, p := forwardRig(t, time.Minute)
	for name, tt := range map[string]struct {
		script []func(*otherCall)
		to     []uint64
		code   wire.ErrorCode
	}{
		"done":                   {[]func(*otherCall){ok}, []uint64{2}, 0},
		"refused, then done":     {[]func(*otherCall){status(58), ok}, []uint64{2, 2}, 0},
		"refused, with a hint":   {[]func(*otherCall){refers(3, 4), ok}, []uint64{2, 3}, 0},
		"sent in a circle":       {[]func(*otherCall){refers(3, 4), refers(2, 4), refers(3, 4), ok}, []uint64{2, 3, 2, 3}, 0},
		"a hint of older times":  {[]func(*otherCall){refers(3, 1), ok}, []uint64{2, 2}, 0},
		"not sent":               {[]func(*otherCall){fails(transport.ErrNotSent), ok}, []uint64{2, 2}, 0},
		"not taken":              {[]func(*otherCall){fails(transport.ErrNotAccepted), ok}, []uint64{2, 2}, 0},
		"link lost":              {[]func(*otherCall){fails(transport.ErrLinkLost)}, []uint64{2}, wire.ErrTransientNotCommitted},
		"not known there either": {[]func(*otherCall){status(57)}, []uint64{2}, wire.ErrTransientNotCommitted},
		"deleted":                {[]func(*otherCall){status(wire.ErrResourceNotFound)}, []uint64{2}, wire.ErrResourceNotFound},
		"disk full":              {[]func(*otherCall){status(wire.ErrCannotAppendMessage)}, []uint64{2}, wire.ErrCannotAppendMessage},
		"refused, not sent, then link lost": {
			[]func(*otherCall){status(58), fails(transport.ErrNotSent), fails(transport.ErrLinkLost)}, []uint64{2, 2, 2}, 57,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p.leads(2, 3)
			p.post("x")
			var first []byte
			for i, step := range tt.script {
				c := o.next(t)
				if c.to != tt.to[i] || c.r.Client != p.client || c.r.Request != p.request || c.r.User != 0 ||
					c.r.Wait <= 0 || c.r.Operation != wire.OpSendMessages {
					t.Fatalf("call %d: to %d, %+v", i, c.to, c.r)
				}
				if first == nil {
					first = c.body
				}
				if !slices.Equal(first, c.body) {
					t.Fatal("the body changed")
				}
				step(c)
			}
			p.wantAnswer(p.request, tt.code)
			o.none(t, 3*store.RetryInterval)
			until(t, "nothing is held", r.idle)
		})
	}
}

// Whoever cannot route takes a new number after 58 and sends again. So once the outcome of a number was unknown, its replay
// is not answered 58: that would have it stored twice.
func TestUnknownIsNotRefusedLater(t *testing.T) { virtualtime.Test(t, testUnknownIsNotRefusedLater) }

func testUnknownIsNotRefusedLater(t *testing.T) {
	_, o, p := forwardRig(t, 50*time.Millisecond)
	p.leads(2, 3)
	p.post("x")
	unknown := p.request
	o.next(t).done(nil, transport.ErrLinkLost)
	p.wantAnswer(unknown, wire.ErrTransientNotCommitted)

	p.leads(0, 4) // nobody leads: what comes now waits, and is refused
	p.postUnder(unknown, "x")
	p.wantAnswer(unknown, wire.ErrTransientNotCommitted)
	p.post("y")
	p.wantAnswer(p.request, wire.ErrTransientNotAccepted)

	p.leads(2, 5)
	p.postUnder(unknown, "x")
	if c := o.next(t); c.r.Request != unknown {
		t.Errorf("the replay went on under number %d, want %d", c.r.Request, unknown)
	} else {
		c.confirm(1)
	}
	p.wantAnswer(unknown, 0)

	// Success ends the number. What comes under it now is new, and goes on without one.
	p.postUnder(unknown, "x")
	if c := o.next(t); c.r.Request != 0 {
		t.Errorf("a new send went on under number %d", c.r.Request)
	} else {
		c.confirm(2)
	}
	p.wantAnswer(unknown, 0)
	p.leads(0, 6)
	p.postUnder(unknown, "z")
	p.wantAnswer(unknown, wire.ErrTransientNotAccepted)
}

// A full disk that refuses a replay says nothing of the first attempt, and the client asks again. Its numbers must still count then.
func TestReplayAfterAnError(t *testing.T) {
	_, o, p := forwardRig(t, time.Minute)
	p.want(&wire.Capabilities{Version: wire.ExtensionVersion}, 0)
	p.leads(2, 3)
	for _, step := range []struct {
		number uint64
		code   wire.ErrorCode
	}{
		{100, wire.ErrTransientNotCommitted}, {100, wire.ErrCannotAppendMessage}, {100, wire.ErrCannotAppendMessage},
		{101, wire.ErrTransientNotCommitted},
	} {
		p.postUnder(step.number, "x")
		c := o.next(t)
		if c.r.Request != step.number {
			t.Errorf("request %d went on under number %d", step.number, c.r.Request)
		}
		c.done(&cluster.Reply{Status: step.code}, nil)
		p.wantAnswer(step.number, step.code)
	}
}

// One of a send queue at a time goes to another node, and the answers come in order,
// refusals included.
func TestForwardKeepsOrder(t *testing.T) { virtualtime.Prefer(t, testForwardKeepsOrder) }

func testForwardKeepsOrder(t *testing.T) {
	_, o, p := forwardRig(t, time.Minute)
	p.leads(2, 3)
	first := p.request + 1
	for i := range 5 {
		p.post(fmt.Sprint(i))
	}
	for i := range uint64(5) {
		c := o.next(t)
		if c.r.Request != first+i {
			t.Fatalf("request %d, want %d", c.r.Request, first+i)
		}
		o.none(t, 2*store.RetryInterval)
		if i == 2 {
			c.done(nil, transport.ErrNotAccepted)
			if c = o.next(t); c.r.Request != first+i {
				t.Fatalf("request %d overtook", c.r.Request)
			}
		}
		c.confirm(i)
		p.wantAnswer(first+i, 0)
	}
}

// A request that nobody takes is refused when its time is over: 58 when it never
// left, 57 when it is somewhere. A late reply harms nobody.
func TestForwardDeadline(t *testing.T) {
	virtualtime.Run(t, "no primary", func(t *testing.T) {
		r, o, p := forwardRig(t, 50*time.Millisecond)
		p.post("x")
		p.wantAnswer(p.request, wire.ErrTransientNotAccepted)
		o.none(t, 0)
		until(t, "nothing is held", r.idle)
	})
	virtualtime.Run(t, "refused all the time", func(t *testing.T) {
		_, o, p := forwardRig(t, time.Second)
		p.leads(2, 3)
		p.post("x")
		for range 3 {
			o.next(t).done(&cluster.Reply{Status: wire.ErrTransientNotAccepted}, nil)
		}
		go func() {
			for c := range o.calls {
				c.done(nil, transport.ErrNotSent)
			}
		}()
		p.wantAnswer(p.request, wire.ErrTransientNotAccepted)
		r := p.r
		r.b.cancel() // no more calls
		r.b.wg.Wait()
		close(o.calls)
	})
	virtualtime.Run(t, "no answer", func(t *testing.T) {
		r, o, p := forwardRig(t, 50*time.Millisecond)
		p.leads(2, 3)
		p.post("x")
		c := o.next(t)
		p.wantAnswer(p.request, wire.ErrTransientNotCommitted)
		if !slices.Equal(slices.Concat(c.r.Body, c.r.Batch), c.body) {
			t.Error("the bytes were given away while the link may read them")
		}
		c.confirm(1) // too late
		p.post("y")
		o.next(t).confirm(2)
		p.wantAnswer(p.request, 0)
		until(t, "nothing is held", r.idle)
	})
}

// A node that was closed answers what waits on it through the connection's end.
func TestForwardOfAClosedConnection(t *testing.T) {
	r, o, p := forwardRig(t, time.Minute)
	p.post("x")
	p.conn.cancel()
	p.wantAnswer(p.request, wire.ErrTransientNotAccepted)
	o.none(t, 0)
	until(t, "nothing is held", r.idle)
}

// Above the bounds of what is held a send is refused at once, not queued.
func TestHoldIsBounded(t *testing.T) {
	r, o, p := forwardRig(t, time.Minute)
	held := &r.b.cfg.Memory[memory.Forwards]
	held.Add(held.Size)
	p.leads(2, 3)
	p.post("x")
	p.wantAnswer(p.request, wire.ErrTransientNotAccepted)
	if r.router.Counters.HoldFull.Load() != 1 {
		t.Error("not counted")
	}
	held.Give(held.Size)
	p.post("y")
	o.next(t).confirm(0)
	p.wantAnswer(p.request, 0)
}
