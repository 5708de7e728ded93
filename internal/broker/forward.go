package broker

import (
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/wire"
)

// isNotSent reports whether a call's error means that the other node never
// looked at the request.
func isNotSent(err error) bool {
	return errors.Is(err, transport.ErrNotSent) || errors.Is(err, transport.ErrNotTaken)
}

// count notes how a forwarded request ended.
func (b *Broker) count(code wire.ErrorCode) {
	switch code {
	case 0:
		b.counters.Forwarded.Add(1)
	case wire.ErrTransientNotAccepted:
		b.counters.ForwardRefused.Add(1)
	case wire.ErrTransientNotCommitted:
		b.counters.ForwardUnknown.Add(1)
	default:
		b.counters.ForwardFailed.Add(1)
	}
}

// forward sends a send to the node that leads. The mutex is held, and not while
// the call is made.
func (q *sendQueue) forward(op *sendOp, node uint64) {
	b := q.c.b
	if op.used {
		// A stamp of this node's admission is not part of what the client sent.
		op.batch.ClearReserved()
	}
	c := &call{queue: q, op: op, memory: op.memory, node: node, at: b.since()}
	q.call = c
	q.watch()
	m := wire.SendMessages{
		Stream: wire.ID(q.part.Stream), Topic: wire.ID(q.part.Topic), Partitioning: wire.PartitionID(q.part.ID), Batch: op.batch,
	}
	r := &cluster.Request{
		Wait: op.until - c.at, Operation: wire.OpSendMessages, Client: op.Client, User: op.User, Session: op.session, Request: op.Request,
		Position: q.part.created, Stream: q.part.Stream, Topic: q.part.Topic, Partition: q.part.ID, Group: q.part.Group,
		Body: m.AppendPrefix(nil), Batch: m.Batch,
	}
	q.mu.Unlock()
	b.cfg.Peers.Call(node, r, c.done)
	q.mu.Lock()
}

// detach leaves a call to itself: its send is answered without it. The mutex is held.
func (q *sendQueue) detach(c *call) {
	q.call = nil
	c.op.memory = nil // the call gives it back
	c.op = nil
}

// done takes the outcome of a call. It runs on the goroutine that reads from the
// other node, or on the one that made the call.
func (c *call) done(reply *cluster.Reply, err error) {
	q := c.queue
	code := callCode(reply, err)
	q.c.b.count(code)
	q.mu.Lock()
	op := c.op
	if op == nil {
		q.mu.Unlock()
		c.memory.Release()
		return
	}
	// In one step: a send that follows may be admitted on this node as soon as there is no call, and would overtake one that comes back.
	q.call = nil
	if code == wire.ErrTransientNotAccepted {
		var hint cluster.Hint
		if err == nil {
			hint = reply.Hint()
		}
		q.comeBackLocked(op, hint, c.node)
	} else {
		var sent wire.SendConfirmations
		switch {
		case code != 0:
		case sent.Decode(reply.Payload) != nil || len(sent.Confirmations) != 1:
			code = wire.ErrTransientNotCommitted // not reachable: a node confirms one batch
		default:
			op.Term, op.Index, op.Timestamp, op.BaseOffset = uint64(reply.View), reply.Op, reply.Timestamp, sent.Confirmations[0].BaseOffset
		}
		q.settleLocked(op, code)
	}
	q.mu.Unlock()
	q.pump(false)
}

// toPrimary takes a request to the partition's primary elsewhere and waits for
// the answer, at most until deadline; while there is no primary it waits for
// one. ready reports that this node is the primary: the request is to be served
// here, and was admitted nowhere.
func (b *Broker) toPrimary(
	ctx context.Context, part *Partition, r *cluster.Request,
) (reply *cluster.Reply, code wire.ErrorCode, here bool) {
	if !b.held.take(len(r.Body)) {
		return nil, wire.ErrTransientNotAccepted, false
	}
	defer b.held.give(len(r.Body))
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Hold)
	defer cancel()
	var w way
	for {
		l := w.next(part.group)
		switch node := l.Leader; {
		case node == b.self() && l.serves:
			return nil, 0, true
		case node != 0 && node != b.self() && b.cfg.Peers.Up(node):
			reply, err := b.ask(ctx, node, r, func() bool { return w.moved(part.group, node) })
			code := callCode(reply, err)
			b.count(code)
			if code != wire.ErrTransientNotAccepted {
				return reply, code, false
			}
			if err == nil && w.learn(reply.Hint(), node) {
				continue
			}
		}
		if !pause(ctx) {
			return nil, wire.ErrTransientNotAccepted, false
		}
	}
}

// ask calls a node and waits. When the reply does not come although moved says
// that another node leads meanwhile, the outcome is unknown.
func (b *Broker) ask(ctx context.Context, node uint64, r *cluster.Request, moved func() bool) (*cluster.Reply, error) {
	if deadline, ok := ctx.Deadline(); ok {
		r.Wait = time.Until(deadline)
	}
	ended := make(chan struct{})
	var (
		reply *cluster.Reply
		err   error
	)
	b.cfg.Peers.Call(node, r, func(got *cluster.Reply, failed error) {
		reply, err = got, failed
		close(ended)
	})
	look := time.NewTicker(callGrace)
	defer look.Stop()
	over := ctx.Done()
	began := time.Now()
	for {
		select {
		case <-ended:
			return reply, err
		case <-over:
			// The other node has the same deadline; its answer may be on the way.
			over = nil
		case <-look.C:
			if over == nil || time.Since(began) > movedGrace && moved() {
				select {
				case <-ended:
					return reply, err
				default:
					return nil, transport.ErrLinkLost
				}
			}
		}
	}
}

// forward has a request of a partition served by its primary; here = that is this node after all. request is the number that
// the partition is to remember it by, 0 = none. Its caller is the connection's goroutine, which waits. The link may read body
// after that was given up.
func (c *Conn) forward(
	bound *binding, code wire.Code, request uint64, part *Partition, body []byte,
) (reply *cluster.Reply, here bool, err error) {
	r := &cluster.Request{
		Operation: wire.OperationFor(code), Client: bound.client, User: bound.user, Session: bound.session, Request: request,
		Position: max(part.created, c.b.cfg.Metadata.Catalog().Index()), Stream: part.Stream, Topic: part.Topic, Partition: part.ID,
		Group: part.Group, Body: body,
	}
	if r.Operation == wire.OpNonReplicated {
		r.Code = code
	}
	reply, status, here := c.b.toPrimary(c.ctx, part, r)
	if status != 0 {
		return nil, false, status
	}
	return reply, here, nil
}
