package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// inspectWait is how long each of the two steps of an inspection waits for coordinators or partitions. Both fit in the console's timeout.
const inspectWait = 2 * time.Second

// transactionAdminCommand answers 9044 to 9048.
func transactionAdminCommand(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	b, cat := c.b, c.b.cfg.Metadata.Catalog()
	u := cat.UserByID(bound.user)
	if u == nil {
		return nil, wire.ErrUnauthorized
	}
	user := c.coordinatorClient(bound.user, u.CreatedAt)
	if q, ok := q.(*wire.GetBlockedPartitions); ok {
		return c.blockedPartitions(c.ctx, user, q)
	}
	if !cat.Supports(metadata.Transactions) {
		return nil, wire.ErrFeatureUnavailable
	}
	switch q := q.(type) {
	case *wire.ListTransactions:
		ctx, cancel := context.WithTimeout(c.ctx, store.ReadWait)
		defer cancel()
		return b.cfg.Router.ListTransactions(ctx, user, q)
	case *wire.DeleteTransactionalID:
		return c.onTransaction(user.ID, acl.Write, q.ID, func() (wire.Reply, error) { return deleteTransactionalID(c, user, q) })
	case *wire.DescribeTransaction:
		return c.onTransaction(user.ID, acl.Describe, q.ID, func() (wire.Reply, error) { return b.describeTransaction(c.ctx, user, q.ID) })
	}
	abort := q.(*wire.AbortTransaction)
	return c.onTransaction(user.ID, acl.Write, abort.ID, func() (wire.Reply, error) { return abortTransaction(c, user, abort) })
}

func (b *Broker) describeTransaction(ctx context.Context, user store.Client, id string) (wire.Reply, error) {
	asking, cancel := context.WithTimeout(ctx, inspectWait)
	defer cancel()
	details, participants, err := b.cfg.Router.DescribeTransaction(asking, user, id)
	if err != nil {
		return nil, err
	}
	cat := b.cfg.Metadata.Catalog()
	var keys []store.Key
	for _, p := range participants {
		key := route.KeyOfParticipant(p)
		t, _, exists := key.Find(cat)
		allows := func(action metadata.Action) bool {
			return cat.Authorize(user.Subject(), action, metadata.TopicResource(t)).Allowed()
		}
		if exists && !p.IsCoordinator() && (allows(metadata.ActionDescribeTopic) || allows(metadata.ActionRoute)) {
			keys = append(keys, key)
		}
	}
	for i, blockage := range b.blockages(ctx, keys, txn.Number(details.Number)) {
		details.Partitions = append(details.Partitions, transactionPartition(cat, keys[i], blockage))
	}
	return details, nil
}

func (b *Broker) blockages(ctx context.Context, keys []store.Key, number txn.Number) []*store.Blockage {
	ctx, cancel := context.WithTimeout(ctx, inspectWait)
	defer cancel()
	return b.cfg.Router.Blockages(ctx, keys, number)
}

// transactionPartition describes a partition that exists in cat. blockage is nil if it is unavailable.
func transactionPartition(cat *metadata.Catalog, key store.Key, blockage *store.Blockage) wire.TransactionPartition {
	s, t := cat.Topic(wire.ID(key.Stream), wire.ID(key.Topic))
	p := wire.TransactionPartition{
		Stream: s.Name, Topic: t.Name, KafkaName: t.Kafka.Name, StreamID: key.Stream, TopicID: key.Topic, PartitionID: key.ID,
		FirstOffset: wire.UnknownOffset, End: wire.UnknownOffset,
	}
	if blockage != nil {
		if p.End = int64(blockage.End); blockage.Number != 0 {
			p.FirstOffset = int64(blockage.First)
		}
	}
	return p
}

func abortTransaction(c *Conn, user store.Client, q *wire.AbortTransaction) (wire.Reply, error) {
	b, ctx := c.b, c.ctx
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	t, _, err := b.cfg.Router.DescribeTransaction(ctx, user, q.ID)
	switch {
	case err != nil:
		return nil, err
	case q.Number == 0 && !t.Open():
		return &wire.TransactionAbort{Reason: "no transaction is open (the state is " + t.State + ")"}, nil
	case q.Number != 0 && q.Number != t.Number:
		return &wire.TransactionAbort{Reason: "that transaction is not open: the id's latest transaction has another number"}, nil
	}
	switch code := b.cfg.Router.AbortTransaction(ctx, user, q.ID, txn.Number(t.Number)); code {
	case 0:
	case command.ErrTransactionState:
		return &wire.TransactionAbort{Reason: "its producer has already ended the transaction"}, nil
	case wire.ErrTransientNotAccepted, command.ErrTransactionBusy:
		return nil, wire.ErrTransientNotCommitted
	default:
		return nil, code
	}
	if t.State == coordinator.Ongoing.String() {
		b.cfg.Logger.Info("transaction aborted", "user", b.userName(user.ID), "transactional_id", q.ID, "producer_id", t.ProducerID,
			"age", time.Duration(t.Age)*time.Microsecond, "partitions", t.PartitionsCount)
		c.audit.admin(user.ID, q.Code().String(), metadata.TransactionResource(q.ID), "producer_id", t.ProducerID)
	}
	return &wire.TransactionAbort{Aborted: true}, nil
}

func deleteTransactionalID(c *Conn, user store.Client, q *wire.DeleteTransactionalID) (wire.Reply, error) {
	b := c.b
	if !b.cfg.Metadata.Catalog().Supports(metadata.TrackedTransactions) {
		return nil, wire.ErrFeatureUnavailable
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	switch code := b.cfg.Router.DeleteTransactionalID(ctx, user, q.ID, txn.Producer(q.Producer)); code {
	case 0:
	case command.ErrTransactionState:
		return &wire.TransactionalIDDeletion{Reason: "a transaction is open; stop its producer, and abort it or wait for its end"}, nil
	case command.ErrProducerFenced:
		return &wire.TransactionalIDDeletion{Reason: "a producer has just used it; stop that producer first"}, nil
	default:
		return nil, command.Coarse(code)
	}
	b.cfg.Logger.Info("transactional id deleted", "user", b.userName(user.ID), "transactional_id", q.ID, "producer_id", q.Producer.ID)
	c.audit.admin(user.ID, q.Code().String(), metadata.TransactionResource(q.ID), "producer_id", q.Producer.ID)
	return &wire.TransactionalIDDeletion{Deleted: true}, nil
}

// blockedPartitions asks the partitions, not the coordinators, so it also finds the transactions of other users and forgotten ones.
func (c *Conn) blockedPartitions(ctx context.Context, user store.Client, q *wire.GetBlockedPartitions) (wire.Reply, error) {
	b, a, reply := c.b, c.caller(user.ID), new(wire.BlockedPartitions)
	cat := a.cat
	keys, err := a.readablePartitions(q)
	if err != nil || !cat.Supports(metadata.Transactions) || cat.Coordinators() == nil {
		return reply, err
	}
	blockages := b.blockages(ctx, keys, 0)
	var blocked []int
	for i, blockage := range blockages {
		if blockage == nil {
			reply.Unavailable++
		} else if blockage.Number != 0 {
			blocked = append(blocked, i)
		}
	}
	slices.SortStableFunc(blocked, func(i, j int) int {
		return cmp.Or(cmp.Compare(blockages[i].Since, blockages[j].Since), cmp.Compare(blockages[i].Number, blockages[j].Number))
	})
	reply.Total, blocked = uint32(len(blocked)), blocked[:min(len(blocked), wire.MaxTransactionList)]
	var numbers []txn.Number
	for _, i := range blocked {
		numbers = append(numbers, blockages[i].Number)
	}
	ctx, cancel := context.WithTimeout(ctx, inspectWait)
	defer cancel()
	slices.Sort(numbers)
	found, unreachable := b.cfg.Router.FindTransactions(ctx, user, slices.Compact(numbers))
	for _, i := range blocked {
		number := blockages[i].Number
		reply.Partitions = append(reply.Partitions, wire.BlockedPartition{
			TransactionPartition: transactionPartition(cat, keys[i], blockages[i]), ProducerID: blockages[i].ProducerID,
			Age:        cmp.Or(found[number].Age, uint64(b.cfg.Store.Since(blockages[i].Since).Microseconds())),
			Incomplete: unreachable[number.Coordinator()], TransactionalID: found[number].ID,
		})
	}
	return reply, nil
}

// readablePartitions returns the partitions that a request selects and that the user may read.
func (a caller) readablePartitions(q *wire.GetBlockedPartitions) (keys []store.Key, _ error) {
	cat := a.cat
	add := func(t *metadata.Topic) {
		for _, mp := range t.Partitions {
			keys = append(keys, store.KeyOf(t, mp))
		}
	}
	streams := cat.Streams()
	switch {
	case q.Stream == nil:
	case q.Topic != nil:
		t, err := a.topic(metadata.ActionDescribeTopic, *q.Stream, *q.Topic)
		if err == nil {
			add(t)
		}
		return keys, err
	case cat.Stream(*q.Stream) == nil:
		return nil, errNoStream
	default:
		streams = slices.Values([]*metadata.Stream{cat.Stream(*q.Stream)})
	}
	for s := range streams {
		for t := range s.Topics() {
			if a.mayTopic(metadata.ActionDescribeTopic, t) {
				add(t)
			}
		}
	}
	return keys, nil
}
