package broker

import (
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// call is a send in flight to another node. It owns the bytes until it completes, even if the client has been answered.
type call struct {
	queue  *sendQueue
	op     *sendOp // nil = answered already; guarded by queue.mu
	memory record.Memory
	node   uint64
	at     time.Duration
}

// forward passes a send to the primary's node. It requires q.mu, and releases it during the call.
func (q *sendQueue) forward(op *sendOp, node uint64) {
	if op.used {
		record.ClearStamp(op.batch) // of the local admission
	}
	c := &call{queue: q, op: op, memory: op.memory, node: node, at: q.c.b.since()}
	q.call = c
	q.watch()
	from, number, batch, wait := store.Origin{Client: op.Client, User: op.User, Session: op.session}, op.Request, op.batch, op.until-c.at
	q.mu.Unlock()
	q.c.b.cfg.Router.ForwardSend(node, q.part, from, number, batch, wait, c)
	q.mu.Lock()
}

// detach abandons a call, which then releases the send's memory itself. It requires q.mu.
func (q *sendQueue) detach(c *call) {
	q.call, c.op.memory = nil, nil
	c.op = nil
}

// Complete implements route.SendCall.
func (c *call) Complete(res route.SendResult) {
	q := c.queue
	q.mu.Lock()
	op := c.op
	if op == nil {
		q.mu.Unlock()
		c.memory.Release()
		return
	}
	// In one critical section: once there is no call, a later send may be admitted locally and overtake one that is returning.
	q.call = nil
	if res.Status == wire.ErrTransientNotAccepted {
		q.comeBackLocked(op, res.Hint, c.node)
	} else {
		op.Term, op.Index, op.Timestamp, op.BaseOffset = res.Term, res.Index, res.Timestamp, res.BaseOffset
		op.Receipt = res.Receipt
		q.settleLocked(op, res.Status)
	}
	q.mu.Unlock()
	q.pump(byCallback)
}
