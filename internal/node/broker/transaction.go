package broker

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A client sends a whole transaction in one request, which any node runs: it begins the transaction, writes to the partitions in parallel,
// and has the coordinator commit, or abort after any failure. Two rules make it safe to repeat a request, on any node and at any time:
//
//   - Every decision raises the producer's epoch, and the coordinator remembers the outcome and a digest of the previous one.
//   - Only the request that has begun a transaction writes to it and commits it. Another one aborts it, or learns its outcome.
//
// So two executions never mix their writes, even if they choose different partitions for a key.

const (
	// participantWait bounds the wait for the primaries of a transaction before it begins. It is within the stall bound.
	participantWait = 2500 * time.Millisecond
	// transactionWait bounds the writes of a transaction.
	transactionWait = 20 * time.Second
	// transactionTimeout is when the coordinator aborts a transaction whose node has failed, unless the client has resolved it.
	transactionTimeout = transactionWait + 2*commitWait
	// parallelWrites limits the partitions that one transaction writes to at a time.
	parallelWrites = 64
)

var errPreviousIncomplete = &wire.Refusal{
	Code:   wire.ErrTransientNotAccepted,
	Reason: "the id's previous transaction is not complete: one of its partitions may be unavailable (see whippet transaction get)",
}

// Transaction is [Conn.Get] for the commands of a transactor, in two steps. The returned function may run on any goroutine.
func (c *Conn) Transaction(q wire.Request) (run func() (wire.Reply, error), err error) {
	cmd, bound, err := c.admitCommand(q.Code())
	return func() (wire.Reply, error) { return cmd.serve(c, bound, q) }, err
}

// The commands of a transactor do not end with the connection: an abandoned transaction would hold consumers back.

// initTransactor answers 9041.
func initTransactor(_ context.Context, a *Access, q *wire.InitTransactor) (wire.Reply, error) {
	producer := txn.NoProducer
	if q.Current != nil {
		producer = txn.Producer(*q.Current)
	}
	return a.asTransactor(q.ID, producer, a.c.b.initTransactor)
}

// commitTransaction answers 9042.
func commitTransaction(_ context.Context, a *Access, q *wire.CommitTransaction) (wire.Reply, error) {
	if a.userDeleted() {
		return nil, wire.ErrUnauthorized
	}
	if err := a.c.awaitTransactionQuota(a.user, q); err != nil {
		return nil, err
	}
	return a.asTransactor(q.ID, txn.Producer(q.Producer), func(t transaction.Transactor) (wire.Reply, error) {
		return a.commitTransaction(t, q)
	})
}

// resolveTransaction answers 9043.
func resolveTransaction(_ context.Context, a *Access, q *wire.ResolveTransaction) (wire.Reply, error) {
	return a.asTransactor(q.ID, txn.Producer(q.Producer), func(t transaction.Transactor) (wire.Reply, error) {
		return a.c.b.endTransaction(t, transientAbort("the transaction was aborted on request"))
	})
}

func (a *Access) userDeleted() bool {
	return a.user == metadata.NoUser || a.bound.login.user(a.Catalog) == nil
}

// asTransactor authorizes a transactional id, and runs a command once the id's coordinator has a leader.
func (a *Access) asTransactor(id string, producer txn.Producer, run func(transaction.Transactor) (wire.Reply, error)) (wire.Reply, error) {
	if a.Refresh(); a.userDeleted() { // the request may have waited for its quota
		return nil, wire.ErrUnauthorized
	}
	return a.OnCoordinator(acl.Write, transactionResource(id), func() (wire.Reply, error) {
		if a.c.b.cfg.Router.Standing().Stranded() {
			return nil, wire.ErrTransientNotAccepted
		}
		if err := a.c.b.awaitCoordinator(id); err != nil {
			return nil, err
		}
		return run(transaction.Transactor{ID: id, User: a.Client(), Producer: producer})
	})
}

func (b *Broker) initTransactor(t transaction.Transactor) (wire.Reply, error) {
	fresh, ok := b.freshProducerID()
	if !ok {
		return nil, wire.ErrTransientNotAccepted
	}
	switch producer, code := b.cfg.Transactions.Init(b.ctx, t, transactionTimeout, fresh); code {
	case 0:
		return &wire.TransactorReply{Producer: wire.TransactionProducer(producer)}, nil
	case command.ErrProducerFenced:
		return &wire.TransactorReply{Refusal: fencedRefusal()}, nil
	case command.ErrTransactionBusy:
		return nil, errPreviousIncomplete
	case command.ErrTooManyTransactions:
		return &wire.TransactorReply{Refusal: wire.Refusal{
			Code: wire.ErrTransientNotAccepted, Reason: "the memory budget for transactional ids is exhausted (account groups): reuse an id",
		}}, nil
	default:
		return nil, command.Coarse(code)
	}
}

// awaitCoordinator creates the coordinators on first use, and waits until that of an id has a leader.
func (b *Broker) awaitCoordinator(id string) error {
	ctx, cancel := context.WithTimeout(b.ctx, commitWait)
	defer cancel()
	_, err := b.FindCoordinator(ctx, id)
	return err
}

func (b *Broker) freshProducerID() (id int64, ok bool) {
	ctx, cancel := context.WithTimeout(b.ctx, commitWait)
	defer cancel()
	id, err := b.NextProducerID(ctx)
	return id, err == nil
}

func (a *Access) commitTransaction(t transaction.Transactor, q *wire.CommitTransaction) (wire.Reply, error) {
	c, b := a.c, a.c.b
	if err := a.Readmit(); err != nil { // it may have waited for its coordinator
		return nil, err
	}
	t.Contents = digestTransaction(q) // first, because planning may overwrite the batches
	plan, refusal := a.caller().planTransaction(t, q)
	if refusal == nil {
		refusal = b.awaitParticipants(plan)
	}
	if refusal != nil {
		return b.endTransaction(t, refusal) // an earlier request may have been valid, and the reply has to be final for that too
	}
	// All at once: a large transaction whose writes were refused one by one would never succeed.
	if !b.cfg.Router.Hold(plan.bytes) {
		return nil, wire.ErrTransientNotAccepted
	}
	defer b.cfg.Router.Release(plan.bytes)
	number, code := b.cfg.Transactions.Begin(b.ctx, t, plan.participants())
	switch {
	case code == command.ErrTransactionBusy:
		return nil, errPreviousIncomplete
	case command.Coarse(code) == wire.ErrTransientNotAccepted:
		return nil, wire.ErrTransientNotAccepted // if it has begun, it is empty
	case code != 0:
		return b.endTransaction(t, transientAbort("another request has begun or ended the producer's transaction"))
	}
	if refusal := b.writeTransaction(t, number, plan); refusal != nil {
		return b.endTransaction(t, refusal)
	}
	for _, s := range plan.received {
		c.countReceived(s.part, s.count, s.bytes)
	}
	return b.endTransaction(t, nil)
}

// awaitParticipants refuses a transaction with a partition that has no primary. Once begun, it would hold back the consumers of its other
// partitions, and block its id until that partition has applied the marker.
func (b *Broker) awaitParticipants(plan *transactionPlan) *wire.Refusal {
	ctx, cancel := context.WithTimeout(b.ctx, participantWait)
	defer cancel()
	for _, p := range plan.partitions {
		if !b.cfg.Router.AwaitDestination(ctx, p.part) {
			return transientAbort(fmt.Sprintf("partition %d of topic %s has no leader: retry, or see whippet cluster health", p.part.ID, p.topic))
		}
	}
	return nil
}

// writeTransaction writes to all participants, and returns the first failure.
func (b *Broker) writeTransaction(t transaction.Transactor, number txn.Number, plan *transactionPlan) *wire.Refusal {
	ctx, cancel := context.WithTimeout(b.ctx, transactionWait)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelWrites)
	for _, p := range plan.partitions {
		g.Go(func() error {
			w := transaction.Write{Number: number, Offsets: p.offsets}
			for i := range max(1, len(p.batches)) {
				if len(p.batches) > 0 {
					w.Batch = p.batches[i]
				}
				if ctx.Err() != nil {
					return p.refusal(wire.ErrTransientNotAccepted)
				}
				count := w.Batch.Count()
				if code := b.cfg.Transactions.Write(ctx, p.part, t, w); code != 0 {
					return p.refusal(code)
				}
				w.Offsets, w.Sequence = nil, w.Sequence+int32(count)
			}
			return nil
		})
	}
	refusal, _ := g.Wait().(*wire.Refusal)
	return refusal
}

// endTransaction commits a transaction, or aborts it if there is a refusal, and reports the decision that came first.
func (b *Broker) endTransaction(t transaction.Transactor, refusal *wire.Refusal) (wire.Reply, error) {
	var fresh int64
	if (coordinator.EndRequest{Producer: t.Producer, RaiseEpoch: true}).NeedsFresh() {
		var ok bool
		if fresh, ok = b.freshProducerID(); !ok {
			return nil, wire.ErrTransientNotAccepted
		}
	}
	commit := refusal == nil
	next, code := b.cfg.Transactions.End(b.ctx, t, commit, fresh)
	otherContents := code == command.ErrOtherContents
	overruled := code == command.ErrTransactionState || otherContents
	if overruled {
		next, code = b.cfg.Transactions.End(b.ctx, t, !commit, fresh) // for the next producer
	}
	result := &wire.TransactionResult{Next: wire.TransactionProducer(next)}
	switch {
	case code != 0 && (commit || overruled):
		// Even a refusal proves nothing: the router may have repeated a call that had been applied.
		return nil, wire.ErrTransientNotCommitted
	case code == command.ErrProducerFenced:
		result = &wire.TransactionResult{Outcome: wire.OutcomeFenced, Refusal: fencedRefusal()}
	case code == command.ErrProducerMismatch:
		result = &wire.TransactionResult{Outcome: wire.OutcomeExpired, Refusal: wire.Refusal{
			Code: wire.ErrResourceNotFound, Reason: "the transactional id has expired or was deleted: this instance may have been replaced",
		}}
	case code == command.ErrTransactionBusy:
		return nil, errPreviousIncomplete
	case code != 0:
		return nil, command.Coarse(code)
	case otherContents:
		result.Outcome, result.Refusal = wire.OutcomeConflict, wire.Refusal{
			Code: wire.ErrInvalidCommand, Reason: "another request has committed other contents with this epoch: give each handler its own id",
		}
	case commit != overruled:
		result.Outcome, result.Duplicate = wire.OutcomeCommitted, overruled
	case overruled:
		result.Outcome, result.Refusal = wire.OutcomeAborted, *transientAbort("a timeout or another request has aborted the transaction")
	case refusal.Code == command.ErrOffsetConflict:
		result.Outcome, result.Refusal = wire.OutcomeConflict, wire.Refusal{Code: wire.ErrInvalidOffset, Reason: refusal.Reason}
	default:
		result.Outcome, result.Refusal = wire.OutcomeAborted, *refusal
	}
	return result, nil
}

// transientAbort is the reason for an abort after which the client may send the same contents again.
func transientAbort(reason string) *wire.Refusal {
	return &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: reason}
}

func fencedRefusal() wire.Refusal {
	return wire.Refusal{Code: wire.ErrInvalidClientId, Reason: "the transactional id has a newer producer"}
}
