package simulation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// goProcessor is the name of a consumer group.
const goProcessor = "go-processor"

// connectForTransactions returns a client whose transactions may arrive late.
func (a *actor) connectForTransactions() *client.Client {
	options := []client.Option{client.WithRouting(!oneIn(a.rng, 3) || a.plan.Cluster.NoForwarding)}
	if oneIn(a.rng, 2) {
		options = append(options, client.WithDialer(a.delayRequests(10, func(request []byte) bool {
			var h wire.RequestHeader
			return h.Decode(request) == nil && h.Code == wire.CodeCommitTransaction
		})))
	}
	return a.connect(options...)
}

// takeOver returns a new instance for a transactional id, or nil.
func (a *actor) takeOver(c *client.Client, id string) (transactor *client.Transactor) {
	if a.try("initialize", connected(c, func(ctx context.Context, c *client.Client) (err error) {
		transactor, err = c.Transactor(ctx, id)
		return err
	})) != nil {
		return nil
	}
	a.history.Initialized(id)
	return transactor
}

func (a *actor) beginWithGo(transactor *client.Transactor) *model.Transaction {
	return a.history.Begin(model.Transaction{ID: transactor.ID(), Resends: true})
}

// commitWithGo commits a message to each of some partitions, and whatever also adds. It reports whether the instance can continue.
func (a *actor) commitWithGo(transactor *client.Transactor, t *model.Transaction, to []model.Partition, also func(*client.Tx)) bool {
	var sends []*model.Send
	for _, p := range to {
		sends = append(sends, a.recordSend(model.Send{Partition: p, Transaction: t}))
	}
	a.history.Commit(t)
	err := a.try(fmt.Sprint("commit ", t), func(ctx context.Context) error {
		return transactor.Do(ctx, func(tx *client.Tx) error {
			for _, s := range sends {
				tx.SendWith(client.FixedPartition(s.Partition.ID), stream, s.Partition.Topic, a.message(s))
			}
			also(tx)
			return nil
		})
	})
	outcome := model.Refused
	switch {
	case err == nil:
		outcome = model.Acknowledged
		a.succeeded()
	case errors.Is(err, client.ErrOutcomeUnknown):
		outcome = a.resolve(transactor, err)
	case errors.Is(err, client.ErrConflict):
		a.saw("conflict")
	}
	a.history.End(t, outcome)
	for _, s := range sends {
		if outcome == model.Acknowledged {
			a.history.Finish(s, model.Acknowledged, model.NoOffset)
		} else {
			a.history.Finish(s, model.Unknown, 0) // the transaction's outcome decides
		}
	}
	return !errors.Is(err, client.ErrFenced)
}

// resolve asks for the outcome of the last transaction, or leaves that to the next one.
func (a *actor) resolve(transactor *client.Transactor, unknown error) model.Outcome {
	committed := false
	if oneIn(a.rng, 2) || a.try("resolve", func(ctx context.Context) (err error) {
		committed, err = transactor.Resolve(ctx, unknown)
		return err
	}) != nil {
		return model.Unknown
	}
	if a.saw("resolved"); committed {
		return model.Acknowledged
	}
	return model.Refused
}

// deleteTransactionalID makes the coordinator forget an id, as its expiry would. That must not let a replaced instance continue.
func (a *actor) deleteTransactionalID(c *client.Client, id string) {
	_ = a.try("delete the id", func(ctx context.Context) error {
		d, err := c.DescribeTransaction(ctx, id)
		if err != nil {
			return err
		}
		if err = c.DeleteTransactionalID(ctx, d.Transaction); err == nil {
			a.saw("id deleted")
		}
		return err
	})
}

// transactWithGo commits transactions, and now and then lets a new instance take over before the old one has finished.
func transactWithGo(a *actor) {
	c := a.connectForTransactions()
	defer a.closeClient(c)
	var transactor *client.Transactor
	for a.pause(500 * time.Millisecond) {
		if transactor == nil {
			transactor = a.takeOver(c, a.row.name)
			continue
		}
		old, t := transactor, a.beginWithGo(transactor)
		if oneIn(a.rng, 15) {
			transactor = a.takeOver(c, a.row.name)
			if a.saw("zombie"); transactor != nil && oneIn(a.rng, 2) {
				a.deleteTransactionalID(c, transactor.ID())
			}
		}
		if !a.commitWithGo(old, t, a.somePartitions(), func(*client.Tx) {}) && transactor == old {
			transactor = nil
		}
	}
}

// processWithGo is a consumer group that commits its offsets in the transactions that write its output.
func processWithGo(a *actor) {
	a.runMembers(func(ctx context.Context, a *actor, id string) {
		c := a.connectForTransactions()
		defer a.closeClient(c)
		transactor := a.takeOver(c, id)
		if transactor == nil {
			return
		}
		consumer := c.Consumer(stream, a.topic.name, goProcessor, client.InGroup(), client.CommitManually())
		defer func() { _ = a.try("leave", consumer.Close) }()
		for m, err := range consumer.Messages(ctx) {
			if err != nil {
				a.debug(a.name, "consume: %v", err)
				continue
			}
			t, p, record := a.beginWithGo(transactor), a.topic.partition(m.Partition), a.record(a.topic, m)
			a.received.record(a, p, record)
			a.history.Consume(t, goProcessor, p, record)
			output := []model.Partition{a.output()}[:a.rng.IntN(2)]
			if !a.pause(400*time.Millisecond) || !a.commitWithGo(transactor, t, output, func(tx *client.Tx) { tx.Commit(consumer, m) }) {
				return
			}
		}
	})
}
