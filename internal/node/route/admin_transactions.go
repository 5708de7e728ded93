package route

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The body of an operator's call to a coordinator begins with the store.Client.
//
//	cluster.CodeListTransactions:    a block with a wire.ListTransactions, or an empty block and numbers; reply: wire.Transactions
//	cluster.CodeDescribeTransaction: the id; reply: a block with a wire.TransactionDetails without partitions, and the participants
//	cluster.CodeAbortTransaction:    the number and the id

// ListTransactions merges a page from those of all coordinators. It waits for each until ctx ends.
func (r *Router) ListTransactions(ctx context.Context, user store.Client, q *wire.ListTransactions) (*wire.Transactions, error) {
	query, err := pageQuery(q)
	if err != nil {
		return nil, err
	}
	pages := make([]wire.Transactions, len(r.cfg.Store.Catalog().Coordinators()))
	body := appendBlock(appendFixed(nil, user), q.Append(nil))
	var wg sync.WaitGroup
	for i := range pages {
		wg.Go(func() { pages[i] = r.transactionsOf(ctx, i, body) })
	}
	wg.Wait()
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
func (r *Router) FindTransactions(
	ctx context.Context, user store.Client, numbers []txn.Number,
) (found map[txn.Number]wire.Transaction, unreachable map[int]bool) {
	byCoordinator := map[int][]txn.Number{}
	for _, n := range numbers {
		byCoordinator[n.Coordinator()] = append(byCoordinator[n.Coordinator()], n)
	}
	found, unreachable = map[txn.Number]wire.Transaction{}, map[int]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for index, batch := range byCoordinator {
		wg.Go(func() {
			list := r.transactionsOf(ctx, index, appendFixed(appendBlock(appendFixed(nil, user), nil), batch))
			mu.Lock()
			defer mu.Unlock()
			unreachable[index] = list.Incomplete
			for _, t := range list.Transactions {
				found[txn.Number(t.Number)] = t
			}
		})
	}
	wg.Wait()
	return found, unreachable
}

func (r *Router) transactionsOf(ctx context.Context, index int, body []byte) (list wire.Transactions) {
	payload, code := r.callForOperator(ctx, index, cluster.CodeListTransactions, body, r.serveListTransactions)
	if code != 0 || list.Decode(payload) != nil {
		return wire.Transactions{Incomplete: true}
	}
	return list
}

// DescribeTransaction returns a transactional id without its partitions, and the participants of its open transaction.
func (r *Router) DescribeTransaction(
	ctx context.Context, user store.Client, id string,
) (*wire.TransactionDetails, []txn.Participant, error) {
	if r.cfg.Store.Catalog().Coordinators() == nil || coordinator.CheckTransactionalID(id) != nil {
		return nil, nil, wire.ErrResourceNotFound
	}
	body := append(appendFixed(nil, user), id...)
	payload, code := r.callForOperator(ctx, metadata.CoordinatorOf(id), cluster.CodeDescribeTransaction, body, r.serveDescribeTransaction)
	if code != 0 {
		return nil, nil, code
	}
	d, details := decoder{rest: payload}, new(wire.TransactionDetails)
	err := details.Decode(d.block())
	participants := decodeAll[txn.Participant](&d)
	return details, participants, cmp.Or(err, d.status())
}

// AbortTransaction is [coordinator.Leader.AbortTransaction], and waits briefly for the markers. The number makes it idempotent, and must
// not be 0. Status 58 leaves open whether it has taken effect.
func (r *Router) AbortTransaction(ctx context.Context, user store.Client, id string, number txn.Number) wire.ErrorCode {
	body := append(appendFixed(appendFixed(nil, user), number), id...)
	_, code := r.callForOperator(ctx, metadata.CoordinatorOf(id), cluster.CodeAbortTransaction, body, r.serveAbortTransaction)
	return code
}

// DeleteTransactionalID is [coordinator.Leader.DeleteTransactionalID]. Its body is the user, the producer and the id.
func (r *Router) DeleteTransactionalID(ctx context.Context, user store.Client, id string, p txn.Producer) wire.ErrorCode {
	if r.cfg.Store.Catalog().Coordinators() == nil {
		return wire.ErrResourceNotFound
	}
	body := append(appendFixed(appendFixed(nil, user), p), id...)
	_, code := r.callForOperator(ctx, metadata.CoordinatorOf(id), cluster.CodeDeleteTransactionalID, body, r.serveDeleteTransactionalID)
	return code
}

func (r *Router) serveDeleteTransactionalID(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	var p txn.Producer
	who, d := r.decodeOperator(body)
	if d.fixed(&p); d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	_, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(struct{}, error)) {
		l.DeleteTransactionalID(who, string(d.rest), p, func(err error) { reply(struct{}{}, err) })
	})
	return nil, coordinator.Code(err)
}

func (r *Router) callForOperator(
	ctx context.Context, index int, code wire.Code, body []byte, serve coordinatorHandler,
) ([]byte, wire.ErrorCode) {
	c := r.CoordinatorAt(index)
	if c == nil {
		return nil, wire.ErrTransientNotAccepted
	}
	req := c.request(code, body)
	req.Large = code == cluster.CodeListTransactions || code == cluster.CodeDescribeTransaction
	payload, status := c.callWith(ctx, req, serve)
	if status == command.ErrProducerMismatch {
		status = wire.ErrResourceNotFound
	}
	return payload, status
}

// decodeOperator reads the user at the start of a call.
func (r *Router) decodeOperator(body []byte) (coordinator.Caller, *decoder) {
	var user store.Client
	d := &decoder{rest: body}
	d.fixed(&user)
	return store.GroupCaller(r.cfg.Store.Catalog(), user), d
}

func (r *Router) serveListTransactions(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	var q wire.ListTransactions
	who, d := r.decodeOperator(body)
	request, numbers := d.block(), decodeAll[txn.Number](d)
	if d.err != nil || len(numbers) == 0 && q.Decode(request) != nil {
		return nil, wire.ErrInvalidCommand
	}
	query, err := pageQuery(&q)
	if err != nil {
		return nil, wire.ErrInvalidCommand
	}
	var page coordinator.TransactionPage
	err = c.Do(ctx, func(l *coordinator.Leader) {
		if len(numbers) > 0 {
			page.Transactions = l.FindTransactions(who, numbers)
		} else {
			page = l.PageTransactions(who, query)
		}
	})
	list := wire.Transactions{Total: uint32(page.Total)}
	for i := range page.Transactions {
		list.Transactions = append(list.Transactions, r.viewTransaction(&page.Transactions[i].Transaction, page.Transactions[i].Partitions))
	}
	if page.More {
		list.Next = cursorAfter(list.Transactions, q.All)
	}
	return list.Append(nil), coordinator.Code(err)
}

func (r *Router) serveDescribeTransaction(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	who, d := r.decodeOperator(body)
	if d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	t, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(coordinator.Transaction, error)) {
		reply(l.DescribeTransaction(who, string(d.rest)))
	})
	partitions := coordinator.CountPartitions(t.Participants)
	details := wire.TransactionDetails{Transaction: r.viewTransaction(&t, partitions), GroupOffsets: partitions < len(t.Participants)}
	return appendFixed(appendBlock(nil, details.Append(nil)), t.Participants), coordinator.Code(err)
}

func (r *Router) serveAbortTransaction(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode) {
	var number txn.Number
	who, d := r.decodeOperator(body)
	if d.fixed(&number); d.err != nil || number == 0 {
		return nil, wire.ErrInvalidCommand
	}
	id := string(d.rest)
	_, err := store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(struct{}, error)) {
		l.AbortTransaction(who, id, number, func(err error) { reply(struct{}{}, err) })
	})
	if err == nil {
		_, _ = store.CallLeader(ctx, c, func(l *coordinator.Leader, reply func(struct{}, error)) { // the decision stands without its markers
			l.AwaitCompletion(id, func(err error) { reply(struct{}{}, err) })
		})
	}
	return nil, coordinator.Code(err)
}

// viewTransaction describes a transaction that this node coordinates.
func (r *Router) viewTransaction(t *coordinator.Transaction, partitions int) wire.Transaction {
	v := wire.Transaction{
		ID: t.ID, State: t.Phase.String(), ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch, Number: uint64(t.Number),
		Timeout: uint64(t.Timeout.Microseconds()), Started: uint64(t.Start.Microseconds()), PartitionsCount: uint32(partitions),
		Coordinator: r.cfg.Peers.Name(r.cfg.Peers.Self()),
	}
	if u := r.cfg.Store.Catalog().UserByID(t.Owner.ID); u != nil && u.CreatedAt == t.Owner.CreatedAt {
		v.User = u.Name
	}
	if t.Phase.Open() {
		v.Age = uint64(r.cfg.Store.Since(t.Start) / time.Microsecond)
	}
	return v
}

// Blockages returns a [store.Partition.Blockage] for each partition, or nil for one that is unavailable.
func (r *Router) Blockages(ctx context.Context, keys []store.Key, number txn.Number) []*store.Blockage {
	items, args := itemsOf(keys, true), appendFixed(nil, number)
	for _, it := range items {
		it.args = args
	}
	_ = r.query(ctx, queryBlockage, items) // optional items have their own status
	found := make([]*store.Blockage, len(keys))
	for i, it := range items {
		d, b := decoder{rest: it.result}, new(store.Blockage)
		for _, field := range []any{&b.Number, &b.ProducerID, &b.First, &b.End} {
			d.fixed(field)
		}
		if b.Since = b.Number.Time(); len(d.rest) > 0 { // older nodes neither send nor read it
			d.fixed(&b.Since)
		}
		if it.status == wire.ErrResourceNotFound || it.status == 0 && d.err == nil {
			found[i] = b
		}
	}
	return found
}

// runBlockage takes a txn.Number and returns a store.Blockage.
func runBlockage(j *queryJob) ([]byte, error) {
	if len(j.args) != 8 {
		return nil, wire.ErrInvalidCommand
	}
	if j.part.Follows() {
		if j.part.Leadership().Leader == 0 {
			return nil, wire.ErrTransientNotAccepted
		}
		if j.part.Transactional() {
			j.part.Sync(j.syncing) // if that fails, it reports local values, as statistics do
		}
	}
	return appendFixed(nil, j.part.Blockage(txn.Number(le.Uint64(j.args)))), nil
}
