package route

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Transactor is a producer whose whole transaction arrives in one request, and which this node runs on its behalf. Its calls wait for the
// coordinator until their context ends, and for at most the hold time. Status 58 then leaves open whether they have taken effect.
type Transactor struct {
	ID       string
	User     store.Client
	Producer txn.Producer
	Contents uint64 // see [coordinator.Leader.Begin]
}

// transactorHeader begins the body of a Transactor's calls to its coordinator. A block with the transactional id and then any
// participants follow it. The reply is a txn.Number for cluster.CodeTransactionBegin, and otherwise a txn.Producer.
type transactorHeader struct {
	User            store.Client
	Producer        txn.Producer
	Fresh           int64
	Argument        uint64 // the timeout of an init in ns, and otherwise Transactor.Contents, which older nodes ignore
	Commit, Durable bool
}

// InitTransactor is [coordinator.Leader.InitProducer]. t.Producer is txn.NoProducer unless it continues.
func (r *Router) InitTransactor(ctx context.Context, t Transactor, timeout time.Duration, fresh int64) (txn.Producer, wire.ErrorCode) {
	h := transactorHeader{Fresh: fresh, Argument: uint64(timeout)}
	return callForTransactor[txn.Producer](ctx, r, t, cluster.CodeTransactorInit, h, nil, r.serveTransactorInit)
}

// BeginTransaction is [coordinator.Leader.Begin].
func (r *Router) BeginTransaction(ctx context.Context, t Transactor, parts []txn.Participant, durable bool) (txn.Number, wire.ErrorCode) {
	h := transactorHeader{Durable: durable, Argument: t.Contents}
	return callForTransactor[txn.Number](ctx, r, t, cluster.CodeTransactionBegin, h, parts, r.serveTransactionBegin)
}

// EndTransaction is [coordinator.Leader.EndTransaction], and raises the epoch. After a commit it waits briefly for the markers, so that
// the client reads its own writes.
func (r *Router) EndTransaction(ctx context.Context, t Transactor, commit bool, fresh int64) (txn.Producer, wire.ErrorCode) {
	h := transactorHeader{Fresh: fresh, Commit: commit, Argument: t.Contents}
	return callForTransactor[txn.Producer](ctx, r, t, cluster.CodeTransactionEnd, h, nil, r.serveTransactionEnd)
}

func callForTransactor[T any](
	ctx context.Context, r *Router, t Transactor, code wire.Code, h transactorHeader, parts []txn.Participant, serve coordinatorHandler,
) (result T, _ wire.ErrorCode) {
	c := r.CoordinatorAt(metadata.CoordinatorOf(t.ID))
	if c == nil {
		return result, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	h.User, h.Producer = t.User, t.Producer
	payload, status := c.call(ctx, code, appendFixed(appendBlock(appendFixed(nil, h), []byte(t.ID)), parts), serve)
	if status != 0 {
		return result, status
	}
	d := decoder{rest: payload}
	d.fixed(&result)
	return result, wire.StatusOf(d.status())
}

// transactorCall is a decoded call of a Transactor.
type transactorCall struct {
	transactorHeader

	id    string
	who   coordinator.Caller
	parts []txn.Participant
}

// serveTransactor decodes a call, and has the leader run it.
func serveTransactor[T any](
	ctx context.Context, r *Router, c *store.Coordinator, body []byte, run func(*coordinator.Leader, *transactorCall, func(T, error)),
) ([]byte, wire.ErrorCode) {
	var call transactorCall
	d := decoder{rest: body}
	d.fixed(&call.transactorHeader)
	call.id = string(d.block())
	if call.parts = decodeAll[txn.Participant](&d); d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	result, err := store.CallLeaderAs(ctx, c, call.User, func(l *coordinator.Leader, who coordinator.Caller, reply func(T, error)) {
		call.who = who
		run(l, &call, reply)
	})
	return appendFixed(nil, result), coordinator.Code(err)
}

func (r *Router) serveTransactorInit(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	return serveTransactor(ctx, r, c, body, func(l *coordinator.Leader, q *transactorCall, reply func(txn.Producer, error)) {
		l.InitProducer(q.who, coordinator.InitRequest{ID: q.id, Timeout: time.Duration(q.Argument), Current: q.Producer, Fresh: q.Fresh}, reply)
	})
}

func (r *Router) serveTransactionBegin(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	return serveTransactor(ctx, r, c, body, func(l *coordinator.Leader, q *transactorCall, reply func(txn.Number, error)) {
		l.Begin(q.who, txn.GrantRequest{ID: q.id, Producer: q.Producer, Participants: q.parts, Durable: q.Durable}, q.Argument, reply)
	})
}

func (r *Router) serveTransactionEnd(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	var end coordinator.EndRequest
	payload, code := serveTransactor(ctx, r, c, body, func(l *coordinator.Leader, q *transactorCall, reply func(txn.Producer, error)) {
		end = coordinator.EndRequest{
			ID: q.id, Producer: q.Producer, Commit: q.Commit, RaiseEpoch: true, Fresh: q.Fresh, Whole: true, Contents: q.Argument,
		}
		l.EndTransaction(q.who, end, reply)
	})
	if code == 0 && end.Commit {
		// The decision is final, whether or not the markers are applied in time.
		_, _ = store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(struct{}, error)) {
			l.AwaitCompletion(end.ID, func(err error) { reply(struct{}{}, err) })
		})
	}
	return payload, code
}
