package coordinator

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

func TestPagesOfManyTransactionalIDs(t *testing.T) {
	const ids, limit = 5000, 700
	r := newRig(t)
	r.do(func(l *Leader) {
		for i := range ids {
			init := logRecord{kind: recordInit, group: fmt.Sprintf("%04d", i), user: alice.User}
			init.producer, init.next = txn.NoProducer, producer(int64(i), 0)
			r.want(l.state.transactions.apply(&init), nil)
		}
		q, seen := PageQuery{All: true, Limit: limit}, 0
		for more := true; more; {
			page := l.PageTransactions(alice, q)
			wantEqual(r, page.Total, ids)
			wantEqual(r, len(page.Transactions), min(limit, ids-seen))
			for _, t := range page.Transactions {
				wantEqual(r, t.ID, fmt.Sprintf("%04d", seen))
				q.AfterID, seen = t.ID, seen+1
			}
			more = page.More
		}
		wantEqual(r, seen, ids)
		wantEqual(r, l.PageTransactions(alice, PageQuery{Limit: limit}).Total, 0)
	})
}

// The abort waits for the commit in flight, and must then leave the next transaction alone.
func TestAbortByNumberSparesTheNextTransaction(t *testing.T) {
	r := newRig(t)
	abort := func(n txn.Number) error {
		return r.write(func(l *Leader, done func(error)) { l.AbortTransaction(alice, "t", n, done) })
	}
	p, first := r.begin()
	r.startEnd(p, commitV1)
	r.want(abort(first), errState)
	r.deliverMarkers()
	second := must(r, r.startAdd(p, partitionA))
	r.want(abort(first), errState)
	wantEqual(r, r.outcome(second), txn.Undecided)
	r.want(abort(second), nil)
	r.deliverMarkers()
	r.want(abort(second), nil)
}
