package broker

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// ErrDetached is no failure: the request continues on another goroutine, which passes its result to the caller's callback.
var ErrDetached = errors.New("broker: the request is detached")

// maxDetachedReads limits the reads of one connection that run concurrently. Further ones run on its goroutine (backpressure).
const maxDetachedReads = 64

// Detached runs those requests of a connection that may wait for a partition or another node on other goroutines, so that they do not
// delay the rest. That applies to clients that have many requests in flight: the Go client, and those of protocol 0.12. The gateway's
// limit of requests in flight bounds the queues.
type Detached struct {
	c    *Conn
	done func(wire.Reply, error) // of the call of Get in progress; nil = there is none

	reads  atomic.Int32 // running
	active atomic.Int32 // len(queues)
	mu     sync.Mutex
	queues map[group.ID][]func() // an entry exists while a goroutine serves it
}

// enabled reports whether the client accepts replies in any order. Only the frame transports have a Cork.
func (d *Detached) enabled() bool { return d.c.peer.Cork != nil && d.c.extended.Load() }

// needed reports whether a consumer's request must go through enqueue: this node is not a running primary, or earlier requests are queued.
func (d *Detached) needed(c *store.Consumer) bool {
	if !d.enabled() {
		return false
	}
	if c.Part == nil || !c.Part.Running() || c.Part.Follows() {
		return true
	}
	if d.active.Load() == 0 {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, queued := d.queues[c.Key.GroupID()]
	return queued
}

// neededForPoll is needed, and also true if the poll may wait for memory that other clients hold.
func (d *Detached) neededForPoll(c *store.Consumer) bool {
	return d.needed(c) || d.enabled() && d.c.budget.Scarce()
}

// enqueue runs a request after the connection's earlier ones for the partition. Its hold time begins now, so the waits do not add up;
// ctx may have ended when it runs. It is called on the connection's goroutine.
func (d *Detached) enqueue(id group.ID, request func(ctx context.Context)) {
	ctx, cancel := context.WithTimeout(d.c.ctx, d.c.b.cfg.Router.HoldTime())
	d.mu.Lock()
	if d.queues == nil {
		d.queues = map[group.ID][]func(){}
	}
	queue, served := d.queues[id]
	d.queues[id] = append(queue, func() {
		defer cancel()
		request(ctx)
	})
	d.active.Store(int32(len(d.queues)))
	d.mu.Unlock()
	if !served && !d.c.b.spawn(func() { d.serve(id) }) {
		d.serve(id)
	}
}

// serve runs the requests for a partition until there are none.
func (d *Detached) serve(id group.ID) {
	for {
		d.mu.Lock()
		queue := d.queues[id]
		if d.queues[id] = nil; len(queue) == 0 {
			delete(d.queues, id)
			d.active.Store(int32(len(d.queues)))
		}
		d.mu.Unlock()
		if len(queue) == 0 {
			return
		}
		for _, run := range queue {
			d.guarded(run)
		}
	}
}

// guarded confines a request's panic to its connection, as the gateway does for the requests that it runs itself.
func (d *Detached) guarded(request func()) {
	if panicked := d.c.peer.Panicked; panicked != nil {
		defer func() {
			if value := recover(); value != nil {
				panicked(value)
			}
		}()
	}
	request()
}

// start runs a read, which has no order, on a goroutine of its own. If it returns false, the caller has to run it.
func (d *Detached) start(read func()) bool {
	if !d.enabled() {
		return false
	}
	if d.reads.Add(1) <= maxDetachedReads && d.c.b.spawn(func() {
		defer d.reads.Add(-1)
		d.guarded(read)
	}) {
		return true
	}
	d.reads.Add(-1)
	return false
}

// Get is [Conn.Get], but may return [ErrDetached]. Then done gets the result, and q must stay valid until then. done may block.
func (d *Detached) Get(q wire.Request, done func(wire.Reply, error)) (wire.Reply, error) {
	d.done = done
	defer func() { d.done = nil }()
	return d.c.Get(q)
}

// read runs a command, or the part of one that may wait. It must not use what belongs to the connection's goroutine.
func (d *Detached) read(run func() (wire.Reply, error)) (wire.Reply, error) {
	if done := d.done; done != nil && d.start(func() { done(run()) }) {
		return nil, ErrDetached
	}
	return run()
}

// await is read for the requests of a queue's workers. They are detached in any number, because an acknowledgement must pass the
// requests that wait for it.
func (d *Detached) await(run func() (wire.Reply, error)) (wire.Reply, error) {
	if done := d.done; done != nil && d.c.b.spawn(func() { d.guarded(func() { done(run()) }) }) {
		return nil, ErrDetached
	}
	return run()
}
