package access

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var transactionCommands = featureCases{
	access: transactionAccess, visit: (*tour).visitTransactions, losses: transactionLosses,
	application: []wire.Code{wire.CodeInitTransactor, wire.CodeCommitTransaction, wire.CodeResolveTransaction},
}

func transactionAccess(n sampleNames) []accessCase {
	notFound := anyUserGets(wire.ErrResourceNotFound)
	return []accessCase{
		{&wire.ListTransactions{}, anyUser, ""},
		{&wire.GetBlockedPartitions{}, anyUser, ""},
		{&wire.GetBlockedPartitions{Stream: &n.stream, Topic: &n.topic}, mayReadTopic, "topic describe"},
		{&wire.DescribeTransaction{ID: "x"}, notFound, "transactional_id describe"},
		{&wire.DeleteTransactionalID{ID: "x"}, notFound, "transactional_id write"},
		{&wire.AbortTransaction{ID: "x"}, notFound, ""},
		{&wire.InitTransactor{ID: "x"}, anyUser, "transactional_id write"},
		{&wire.CommitTransaction{ID: "x"}, anyUser, "transactional_id write"}, // its sends and offsets need permissions
		{&wire.ResolveTransaction{ID: "x"}, anyUser, "transactional_id write"},
		{&wire.DescribeTransaction{ID: "x"}, anyUser, "transactional_id describe"}, // now the caller's own
		{&wire.DeleteTransactionalID{ID: "x"}, anyUser, "transactional_id write"},
	}
}

// openTransaction leaves a record in s/t uncommitted.
func (r *tour) openTransaction(id string) {
	p := r.kafka().Producer(id)
	p.Topic = "s.t"
	p.Want("produce", p.Produce(12, 0, 0, "open"), nil)
}

func (r *tour) visitTransactions() {
	r.openTransaction("open")
	r.ask(&wire.ListTransactions{All: true}, new(wire.Transactions))
	r.ask(&wire.GetBlockedPartitions{}, new(wire.BlockedPartitions))
	var d wire.TransactionDetails
	deletion := func(id string) *wire.DeleteTransactionalID {
		r.ask(&wire.DescribeTransaction{ID: id}, &d)
		return &wire.DeleteTransactionalID{ID: id, Producer: wire.TransactionProducer{ID: d.ProducerID, Epoch: d.ProducerEpoch}}
	}
	r.askInVain(deletion("open"), new(wire.TransactionalIDDeletion))
	r.askInVain(&wire.AbortTransaction{ID: "open", Number: d.Number + 1}, new(wire.TransactionAbort))
	r.ask(&wire.AbortTransaction{ID: "open", Number: d.Number}, new(wire.TransactionAbort))
	r.askTwice(deletion("idle"), new(wire.TransactionalIDDeletion))
}

func transactionLosses() []lossCase {
	start := func(r *lossRig, c *client.Client) (err error) {
		r.transactor, err = c.Transactor(r.ctx, "id")
		return err
	}
	commit := func(ctx context.Context, r *lossRig) error {
		return r.transactor.Do(ctx, func(tx *client.Tx) error {
			tx.Send("s", "t", client.Message{Payload: []byte("once")})
			return nil
		})
	}
	resolve := func(r *lossRig, _ *client.Client) error {
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		r.cutReplies(true)
		unknown := commit(ctx, r)
		r.cutReplies(false)
		time.Sleep(time.Second) // the late reply arrives
		if committed, err := r.transactor.Resolve(r.ctx, unknown); !committed {
			return cmp.Or(err, errors.New("reported as aborted"))
		}
		return nil
	}
	leaveOpen := func(r *lossRig, _ *client.Client) error {
		p := fleet.NewRawKafka(r.Fleet, 1).Producer("id")
		p.Want("add", p.Add(3, 0), nil)
		return nil
	}
	describe := func(r *lossRig, c *client.Client) error {
		details, err := c.DescribeTransaction(r.ctx, "id")
		if err == nil {
			r.open = details.Transaction
		}
		return err
	}
	const effect = command.Idempotent
	return []lossCase{
		{code: wire.CodeInitTransactor, effect: effect, call: cluster.CodeTransactorInit, prepare: start, run: start},
		{code: wire.CodeCommitTransaction, effect: effect, call: cluster.CodeTransactionEnd, prepare: start,
			run: lossSteps(start, func(r *lossRig, _ *client.Client) error { return commit(r.ctx, r) })},
		{code: wire.CodeResolveTransaction, effect: effect, call: cluster.CodeTransactionEnd, prepare: start,
			run: lossSteps(start, func(r *lossRig, _ *client.Client) error { return commit(r.ctx, r) }, resolve)},
		{code: wire.CodeDeleteTransactionalID, effect: effect, call: cluster.CodeDeleteTransactionalID, prepare: lossSteps(start, describe),
			run: func(r *lossRig, c *client.Client) error { return c.DeleteTransactionalID(r.ctx, r.open) }},
		{code: wire.CodeAbortTransaction, effect: effect, call: cluster.CodeAbortTransaction, prepare: lossSteps(leaveOpen, describe),
			run: func(r *lossRig, c *client.Client) error { return c.AbortTransaction(r.ctx, r.open) }},
	}
}
