package transactionadmin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// inspectWait is how long each of the two steps of an inspection waits for coordinators or partitions. Both fit in the console's timeout.
const inspectWait = 2 * time.Second

func (s *Service) register() {
	listTransactionsCall.Handle(s.cfg.Router, s.serveListTransactions)
	describeTransactionCall.Handle(s.cfg.Router, s.serveDescribeTransaction)
	abortTransactionCall.Handle(s.cfg.Router, s.serveAbortTransaction)
	deleteTransactionalIDCall.Handle(s.cfg.Router, s.serveDeleteTransactionalID)
	blockageQuery.Handle(s.cfg.Router, runBlockage)
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.blockedPartitions), Authorize: requireUser},
		broker.Command{Run: broker.Handle(s.listTransactions), Authorize: requireUser, Timeout: store.ReadWait},
		broker.Command{Run: broker.Handle(s.describeTransaction), Authorize: requireUser},
		broker.Command{Run: broker.Handle(s.abortTransaction), Authorize: requireUser, Timeout: store.CommitWait},
		broker.Command{Run: broker.Handle(s.deleteTransactionalID), Authorize: requireUser, Timeout: store.CommitWait},
	)
}

// requireUser denies the session of a deleted user. The handlers and the coordinators authorize the rest.
func requireUser(a *broker.Access) error {
	if a.Catalog.UserByID(a.User()) == nil {
		return wire.ErrUnauthorized
	}
	return nil
}

// onTransaction is [broker.Access.OnCoordinator] for a transactional id.
func onTransaction(a *broker.Access, op acl.Operation, id string, run func() (wire.Reply, error)) (wire.Reply, error) {
	return a.OnCoordinator(op, metadata.TransactionResource(id).Resource, run)
}

func (s *Service) listTransactions(ctx context.Context, a *broker.Access, q *wire.ListTransactions) (wire.Reply, error) {
	return s.ListTransactions(ctx, a.Client(), q)
}

func (s *Service) describeTransaction(ctx context.Context, a *broker.Access, q *wire.DescribeTransaction) (wire.Reply, error) {
	return onTransaction(a, acl.Describe, q.ID, func() (wire.Reply, error) { return s.inspectTransaction(ctx, a.Client(), q.ID) })
}

func (s *Service) inspectTransaction(ctx context.Context, user store.Client, id string) (wire.Reply, error) {
	asking, cancel := context.WithTimeout(ctx, inspectWait)
	defer cancel()
	details, participants, err := s.DescribeTransaction(asking, user, id)
	if err != nil {
		return nil, err
	}
	cat := s.cfg.Metadata.Catalog()
	var keys []store.Key
	for _, p := range participants {
		key := transaction.KeyOfParticipant(p)
		t, _, exists := key.Find(cat)
		allows := func(action metadata.Action) bool {
			return cat.Authorize(user.Subject(), action, metadata.TopicResource(t)).Allowed()
		}
		if exists && !p.IsCoordinator() && (allows(metadata.ActionDescribeTopic) || allows(metadata.ActionRoute)) {
			keys = append(keys, key)
		}
	}
	for i, blockage := range s.blockages(ctx, keys, txn.Number(details.Number)) {
		details.Partitions = append(details.Partitions, transactionPartition(cat, keys[i], blockage))
	}
	return details, nil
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

func (s *Service) abortTransaction(ctx context.Context, a *broker.Access, q *wire.AbortTransaction) (wire.Reply, error) {
	return onTransaction(a, acl.Write, q.ID, func() (wire.Reply, error) {
		t, _, err := s.DescribeTransaction(ctx, a.Client(), q.ID)
		switch {
		case err != nil:
			return nil, err
		case q.Number == 0 && !t.Open():
			return &wire.TransactionAbort{Reason: "no transaction is open (the state is " + t.State + ")"}, nil
		case q.Number != 0 && q.Number != t.Number:
			return &wire.TransactionAbort{Reason: "that transaction is not open: the id's latest transaction has another number"}, nil
		}
		target := transactionTarget[txn.Number]{a.Client(), txn.Number(t.Number), q.ID}
		_, err = abortTransactionCall.Call(ctx, s.cfg.Router.CoordinatorOf(q.ID), target)
		switch code := transactionStatus(err); code {
		case 0:
		case command.ErrTransactionState:
			return &wire.TransactionAbort{Reason: "its producer has already ended the transaction"}, nil
		case wire.ErrTransientNotAccepted, command.ErrTransactionBusy:
			return nil, wire.ErrTransientNotCommitted
		default:
			return nil, code
		}
		if t.State == coordinator.Ongoing.String() {
			s.cfg.Logger.Info("transaction aborted", "user", a.UserName(), "transactional_id", q.ID, "producer_id", t.ProducerID,
				"age", time.Duration(t.Age)*time.Microsecond, "partitions", t.PartitionsCount)
			a.Audit(nil, 0, q.Code().String(), metadata.TransactionResource(q.ID), "producer_id", t.ProducerID)
		}
		return &wire.TransactionAbort{Aborted: true}, nil
	})
}

func (s *Service) deleteTransactionalID(ctx context.Context, a *broker.Access, q *wire.DeleteTransactionalID) (wire.Reply, error) {
	return onTransaction(a, acl.Write, q.ID, func() (wire.Reply, error) {
		c := s.cfg.Router.CoordinatorOf(q.ID)
		if c == nil {
			return nil, wire.ErrResourceNotFound
		}
		_, err := deleteTransactionalIDCall.Call(ctx, c, transactionTarget[txn.Producer]{a.Client(), txn.Producer(q.Producer), q.ID})
		switch code := transactionStatus(err); code {
		case 0:
		case command.ErrTransactionState:
			return &wire.TransactionalIDDeletion{Reason: "a transaction is open; stop its producer, and abort it or wait for its end"}, nil
		case command.ErrProducerFenced:
			return &wire.TransactionalIDDeletion{Reason: "a producer has just used it; stop that producer first"}, nil
		default:
			return nil, command.Coarse(code)
		}
		s.cfg.Logger.Info("transactional id deleted", "user", a.UserName(), "transactional_id", q.ID, "producer_id", q.Producer.ID)
		a.Audit(nil, 0, q.Code().String(), metadata.TransactionResource(q.ID), "producer_id", q.Producer.ID)
		return &wire.TransactionalIDDeletion{Deleted: true}, nil
	})
}

// blockedPartitions asks the partitions, not the coordinators, so it also finds the transactions of other users and forgotten ones.
func (s *Service) blockedPartitions(ctx context.Context, a *broker.Access, q *wire.GetBlockedPartitions) (wire.Reply, error) {
	cat, reply := a.Catalog, new(wire.BlockedPartitions)
	keys, err := readablePartitions(a, q)
	if err != nil || cat.Coordinators() == nil {
		return reply, err
	}
	blockages := s.blockages(ctx, keys, 0)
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
	found, unreachable := s.FindTransactions(ctx, a.Client(), slices.Compact(numbers))
	for _, i := range blocked {
		number := blockages[i].Number
		reply.Partitions = append(reply.Partitions, wire.BlockedPartition{
			TransactionPartition: transactionPartition(cat, keys[i], blockages[i]), ProducerID: blockages[i].ProducerID,
			Age:        cmp.Or(found[number].Age, uint64(s.cfg.Store.Since(blockages[i].Since).Microseconds())),
			Incomplete: unreachable[number.Coordinator()], TransactionalID: found[number].ID,
		})
	}
	return reply, nil
}

// readablePartitions returns the partitions that a request selects and that the user may read.
func readablePartitions(a *broker.Access, q *wire.GetBlockedPartitions) (keys []store.Key, _ error) {
	cat := a.Catalog
	streams := cat.Streams()
	switch {
	case q.Stream == nil:
	case q.Topic != nil:
		t, err := a.RequireTopic(metadata.ActionDescribeTopic, *q.Stream, *q.Topic)
		if err != nil {
			return nil, err
		}
		return store.KeysOf(t), nil
	case cat.Stream(*q.Stream) == nil:
		return nil, wire.ErrStreamIdNotFound
	default:
		streams = slices.Values([]*metadata.Stream{cat.Stream(*q.Stream)})
	}
	for s := range streams {
		for t := range s.Topics() {
			if a.MayTopic(metadata.ActionDescribeTopic, t) {
				keys = append(keys, store.KeysOf(t)...)
			}
		}
	}
	return keys, nil
}
