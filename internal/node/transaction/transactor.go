package transaction

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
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

// transactorRequest is that of all calls of a Transactor to its coordinator.
type transactorRequest struct {
	Transactor

	fresh        int64
	argument     uint64 // the timeout of an init in ns, and otherwise Transactor.Contents
	commit       bool
	participants []txn.Participant
}

func transactorCodec(c *route.Coder, q *transactorRequest) {
	c.Client(&q.User)
	c.Fixed(&q.Producer, &q.fresh, &q.argument, &q.commit, flushFlag())
	c.TextBlock(&q.ID)
	route.FixedList(c, &q.participants)
}

// stepEffect is that of an idempotent step of a larger request, whose outcome the caller determines itself.
const stepEffect = command.Read

var (
	initCall = route.CoordinatorCall[transactorRequest, txn.Producer]{
		Code: cluster.CodeTransactorInit, Effect: command.Idempotent, Request: transactorCodec, Reply: route.Fixed[txn.Producer],
	}
	beginCall = route.CoordinatorCall[transactorRequest, txn.Number]{
		Code: cluster.CodeTransactionBegin, Effect: stepEffect, Request: transactorCodec, Reply: route.Fixed[txn.Number],
	}
	endCall = route.CoordinatorCall[transactorRequest, txn.Producer]{
		Code: cluster.CodeTransactionEnd, Effect: stepEffect, Request: transactorCodec, Reply: route.Fixed[txn.Producer],
	}
)

// Init is [coordinator.Leader.InitProducer]. t.Producer is txn.NoProducer unless it continues.
func (s *Service) Init(ctx context.Context, t Transactor, timeout time.Duration, fresh int64) (txn.Producer, wire.ErrorCode) {
	return callCoordinator(ctx, s.cfg.Router, &initCall, t.ID, transactorRequest{Transactor: t, fresh: fresh, argument: uint64(timeout)})
}

func serveInit(ctx context.Context, c *store.Coordinator, q transactorRequest) (txn.Producer, error) {
	return runAs(ctx, c, q.User, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Producer, error)) {
		l.InitProducer(who, coordinator.InitRequest{ID: q.ID, Timeout: time.Duration(q.argument), Current: q.Producer, Fresh: q.fresh}, reply)
	})
}

// Begin is [coordinator.Leader.Begin]. It may keep parts.
func (s *Service) Begin(ctx context.Context, t Transactor, parts []txn.Participant) (txn.Number, wire.ErrorCode) {
	q := transactorRequest{Transactor: t, argument: t.Contents, participants: parts}
	return callCoordinator(ctx, s.cfg.Router, &beginCall, t.ID, q)
}

func serveBegin(ctx context.Context, c *store.Coordinator, q transactorRequest) (txn.Number, error) {
	return runAs(ctx, c, q.User, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Number, error)) {
		l.Begin(who, txn.GrantRequest{ID: q.ID, Producer: q.Producer, Participants: q.participants}, q.argument, reply)
	})
}

// End is [coordinator.Leader.EndTransaction], and raises the epoch. After a commit it waits briefly for the markers, so that the client
// reads its own writes.
func (s *Service) End(ctx context.Context, t Transactor, commit bool, fresh int64) (txn.Producer, wire.ErrorCode) {
	q := transactorRequest{Transactor: t, fresh: fresh, argument: t.Contents, commit: commit}
	return callCoordinator(ctx, s.cfg.Router, &endCall, t.ID, q)
}

func serveEnd(ctx context.Context, c *store.Coordinator, q transactorRequest) (txn.Producer, error) {
	next, err := runAs(ctx, c, q.User, func(l *coordinator.Leader, who coordinator.Caller, reply func(txn.Producer, error)) {
		l.EndTransaction(who, coordinator.EndRequest{
			ID: q.ID, Producer: q.Producer, Commit: q.commit, RaiseEpoch: true, Fresh: q.fresh, Whole: true, Contents: q.argument,
		}, reply)
	})
	if err == nil && q.commit {
		c.AwaitMarkers(ctx, q.ID)
	}
	return next, err
}
