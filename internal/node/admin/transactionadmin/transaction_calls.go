package transactionadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// transactionSelection asks a coordinator for the transactions with some numbers or, without any, for a page.
type transactionSelection struct {
	user    store.Client
	page    wire.ListTransactions
	numbers []txn.Number
}

// transactionTarget is a transactional id, and what an operation expects of it.
type transactionTarget[T any] struct {
	user     store.Client
	expected T
	id       string
}

func transactionTargetCodec[T any](c *route.Coder, q *transactionTarget[T]) {
	c.Client(&q.user)
	c.Fixed(&q.expected)
	c.Text(&q.id)
}

// transactionDescription has the details of a transactional id without its partitions, and the participants of its open transaction.
type transactionDescription struct {
	wire.TransactionDetails

	participants []txn.Participant
}

var (
	listTransactionsCall = route.CoordinatorCall[transactionSelection, *wire.Transactions]{
		Code: cluster.CodeListTransactions, Effect: command.Read, Large: true, Reply: route.Message[wire.Transactions],
		Request: func(c *route.Coder, q *transactionSelection) {
			c.Client(&q.user)
			c.Block(func() {
				if c.Optional(len(q.numbers) == 0) {
					c.Message(&q.page)
				}
			})
			route.FixedList(c, &q.numbers)
		},
	}
	describeTransactionCall = route.CoordinatorCall[transactionTarget[route.None], transactionDescription]{
		Code: cluster.CodeDescribeTransaction, Effect: command.Read, Large: true, Request: transactionTargetCodec[route.None],
		Reply: func(c *route.Coder, d *transactionDescription) {
			c.Block(func() { c.Message(&d.TransactionDetails) })
			route.FixedList(c, &d.participants)
		},
	}
	abortTransactionCall = route.CoordinatorCall[transactionTarget[txn.Number], route.None]{
		Code: cluster.CodeAbortTransaction, Effect: command.Idempotent, Request: transactionTargetCodec[txn.Number], Reply: route.Empty,
	}
	deleteTransactionalIDCall = route.CoordinatorCall[transactionTarget[txn.Producer], route.None]{
		Code: cluster.CodeDeleteTransactionalID, Effect: command.Idempotent, Request: transactionTargetCodec[txn.Producer], Reply: route.Empty,
	}
	blockageQuery = route.Query[txn.Number, store.Blockage]{
		Kind: route.QueryBlockage, Effect: command.Read, Request: route.Fixed[txn.Number],
		Reply: func(c *route.Coder, b *store.Blockage) { c.Fixed(&b.Number, &b.ProducerID, &b.First, &b.End, &b.Since) },
	}
)

// ListTransactions merges a page from those of all coordinators. It waits for each until ctx ends.
func (s *Service) ListTransactions(ctx context.Context, user store.Client, q *wire.ListTransactions) (*wire.Transactions, error) {
	query, err := pageQuery(q)
	if err != nil {
		return nil, err
	}
	pages := task.Map(s.cfg.Store.Catalog().Coordinators(), func(mp metadata.Partition) wire.Transactions {
		return transactionsOf(ctx, s.cfg.Router.Coordinator(mp), transactionSelection{user: user, page: *q})
	})
	all, more := new(wire.Transactions), false
	for _, p := range pages {
		all.Transactions, all.Total = append(all.Transactions, p.Transactions...), all.Total+p.Total
		all.Incomplete, more = all.Incomplete || p.Incomplete, more || p.Next != ""
	}
	slices.SortFunc(all.Transactions, func(a, b wire.Transaction) int {
		if q.All {
			return cmp.Compare(a.ID, b.ID)
		}
		return cmp.Compare(a.Number, b.Number)
	})
	if more || len(all.Transactions) > query.Limit {
		all.Transactions = all.Transactions[:min(query.Limit, len(all.Transactions))]
		all.Next = cursorAfter(all.Transactions, q.All)
	}
	return all, nil
}

func pageQuery(q *wire.ListTransactions) (coordinator.PageQuery, error) {
	query := coordinator.PageQuery{All: q.All, Prefix: q.Prefix, AfterID: q.After}
	query.Limit = int(min(cmp.Or(q.Limit, wire.MaxTransactionList), wire.MaxTransactionList))
	if q.Prefix != "" && coordinator.CheckTransactionalID(q.Prefix) != nil {
		return query, &wire.Refusal{Code: wire.ErrInvalidFormat, Reason: "the prefix must be at most 1,024 bytes of UTF-8"}
	}
	if q.After == "" {
		return query, nil
	}
	number, err := strconv.ParseUint(q.After, 10, 64)
	if query.AfterNumber = txn.Number(number); coordinator.CheckTransactionalID(q.After) != nil || !q.All && err != nil {
		return query, &wire.Refusal{Code: wire.ErrInvalidFormat, Reason: "after is not the cursor of a previous page of this list"}
	}
	return query, nil
}

// cursorAfter returns the [wire.Transactions.Next] of a page.
func cursorAfter(page []wire.Transaction, byID bool) string {
	switch {
	case len(page) == 0:
		return ""
	case byID:
		return page[len(page)-1].ID
	}
	return strconv.FormatUint(page[len(page)-1].Number, 10)
}

// FindTransactions returns the transactions with the given numbers that the user may use, and the coordinators that have not answered.
func (s *Service) FindTransactions(
	ctx context.Context, user store.Client, numbers []txn.Number,
) (found map[txn.Number]wire.Transaction, unreachable map[int]bool) {
	byCoordinator := map[int][]txn.Number{}
	for _, n := range numbers {
		byCoordinator[n.Coordinator()] = append(byCoordinator[n.Coordinator()], n)
	}
	indexes := slices.Sorted(maps.Keys(byCoordinator))
	lists := task.Map(indexes, func(index int) wire.Transactions {
		return transactionsOf(ctx, s.cfg.Router.CoordinatorAt(index), transactionSelection{user: user, numbers: byCoordinator[index]})
	})
	found, unreachable = map[txn.Number]wire.Transaction{}, map[int]bool{}
	for i, list := range lists {
		unreachable[indexes[i]] = list.Incomplete
		for _, t := range list.Transactions {
			found[txn.Number(t.Number)] = t
		}
	}
	return found, unreachable
}

func transactionsOf(ctx context.Context, c *route.Coordinator, q transactionSelection) wire.Transactions {
	list, err := listTransactionsCall.Call(ctx, c, q)
	if err != nil {
		return wire.Transactions{Incomplete: true}
	}
	return *list
}

// DescribeTransaction returns a transactional id without its partitions, and the participants of its open transaction.
func (s *Service) DescribeTransaction(
	ctx context.Context, user store.Client, id string,
) (*wire.TransactionDetails, []txn.Participant, error) {
	if s.cfg.Store.Catalog().Coordinators() == nil || coordinator.CheckTransactionalID(id) != nil {
		return nil, nil, wire.ErrResourceNotFound
	}
	d, err := describeTransactionCall.Call(ctx, s.cfg.Router.CoordinatorOf(id), transactionTarget[route.None]{user: user, id: id})
	return &d.TransactionDetails, d.participants, route.ErrorOf(transactionStatus(err))
}

// transactionStatus returns the status of a call on a transactional id, as an operator sees it.
func transactionStatus(err error) wire.ErrorCode {
	if errors.Is(err, command.ErrProducerMismatch) {
		return wire.ErrResourceNotFound
	}
	return wire.StatusOf(err)
}

func (s *Service) serveDeleteTransactionalID(
	ctx context.Context, c *store.Coordinator, q transactionTarget[txn.Producer],
) (route.None, error) {
	who := store.GroupCaller(s.cfg.Store.Catalog(), q.user)
	none, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(route.None, error)) {
		l.DeleteTransactionalID(who, q.id, q.expected, func(err error) { reply(route.None{}, err) })
	})
	return none, route.ErrorOf(coordinator.Code(err))
}

func (s *Service) serveListTransactions(ctx context.Context, c *store.Coordinator, q transactionSelection) (*wire.Transactions, error) {
	who := store.GroupCaller(s.cfg.Store.Catalog(), q.user)
	query, err := pageQuery(&q.page)
	if err != nil {
		return nil, wire.ErrInvalidCommand
	}
	var page coordinator.TransactionPage
	err = c.Do(ctx, func(l *coordinator.Leader) {
		if len(q.numbers) > 0 {
			page.Transactions = l.FindTransactions(who, q.numbers)
		} else {
			page = l.PageTransactions(who, query)
		}
	})
	list := wire.Transactions{Total: uint32(page.Total)}
	for i := range page.Transactions {
		list.Transactions = append(list.Transactions, s.viewTransaction(&page.Transactions[i].Transaction, page.Transactions[i].Partitions))
	}
	if page.More {
		list.Next = cursorAfter(list.Transactions, q.page.All)
	}
	return &list, route.ErrorOf(coordinator.Code(err))
}

func (s *Service) serveDescribeTransaction(
	ctx context.Context, c *store.Coordinator, q transactionTarget[route.None],
) (transactionDescription, error) {
	who := store.GroupCaller(s.cfg.Store.Catalog(), q.user)
	t, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(coordinator.Transaction, error)) {
		reply(l.DescribeTransaction(who, q.id))
	})
	partitions := coordinator.CountPartitions(t.Participants)
	details := wire.TransactionDetails{Transaction: s.viewTransaction(&t, partitions), GroupOffsets: partitions < len(t.Participants)}
	return transactionDescription{details, t.Participants}, route.ErrorOf(coordinator.Code(err))
}

func (s *Service) serveAbortTransaction(ctx context.Context, c *store.Coordinator, q transactionTarget[txn.Number]) (route.None, error) {
	if q.expected == 0 { // only the number makes it idempotent
		return route.None{}, wire.ErrInvalidCommand
	}
	who := store.GroupCaller(s.cfg.Store.Catalog(), q.user)
	none, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(route.None, error)) {
		l.AbortTransaction(who, q.id, q.expected, func(err error) { reply(route.None{}, err) })
	})
	if err == nil {
		c.AwaitMarkers(ctx, q.id)
	}
	return none, route.ErrorOf(coordinator.Code(err))
}

// viewTransaction describes a transaction that this node coordinates.
func (s *Service) viewTransaction(t *coordinator.Transaction, partitions int) wire.Transaction {
	v := wire.Transaction{
		ID: t.ID, State: t.Phase.String(), ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch, Number: uint64(t.Number),
		Timeout: uint64(t.Timeout.Microseconds()), Started: uint64(t.Start.Microseconds()), PartitionsCount: uint32(partitions),
		Coordinator: s.cfg.Peers.Name(s.cfg.Peers.Self()),
	}
	if u := s.cfg.Store.Catalog().UserByID(t.Owner.ID); u != nil && u.CreatedAt == t.Owner.CreatedAt {
		v.User = u.Name
	}
	if t.Phase.Open() {
		v.Age = uint64(s.cfg.Store.Since(t.Start) / time.Microsecond)
	}
	return v
}

// blockages returns a [store.Partition.Blockage] for each partition, or nil for one that is unavailable.
func (s *Service) blockages(ctx context.Context, keys []store.Key, number txn.Number) []*store.Blockage {
	ctx, cancel := context.WithTimeout(ctx, inspectWait)
	defer cancel()
	items, found := blockageQuery.Items(keys, number), make([]*store.Blockage, len(keys))
	blockageQuery.Try(ctx, s.cfg.Router, items)
	for i, it := range items {
		if it.Status == 0 || it.Status == wire.ErrResourceNotFound {
			found[i] = &items[i].Out
		}
	}
	return found
}

func runBlockage(_ context.Context, j *route.Job, number txn.Number) (store.Blockage, error) {
	if j.Part.Follows() {
		if j.Part.Leadership().Leader == 0 {
			return store.Blockage{}, wire.ErrTransientNotAccepted
		}
		if j.Part.Transactional() {
			j.Part.Sync(j.Syncing) // if that fails, it reports local values, as statistics do
		}
	}
	return j.Part.Blockage(number), nil
}
