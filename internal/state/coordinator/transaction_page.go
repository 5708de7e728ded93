package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// PageQuery selects a page of the open transactions, by number and thus oldest first, or of all transactional ids, by id.
type PageQuery struct {
	All         bool
	Prefix      string
	AfterID     string     // with All
	AfterNumber txn.Number // without All
	Limit       int        // at least 1
}

// TransactionSummary is a [Transaction] without its participants.
type TransactionSummary struct {
	Transaction

	Partitions int
}

// TransactionPage is the result of a [PageQuery].
type TransactionPage struct {
	Transactions []TransactionSummary
	Total        int // on all pages
	More         bool
}

// PageTransactions returns a page of the transactional ids that the caller may use. Its memory depends only on the limit.
func (l *Leader) PageTransactions(who Caller, q PageQuery) (page TransactionPage) {
	table := &l.state.transactions
	candidates, after := maps.Values(table.open), &storedTransaction{id: q.AfterID, number: q.AfterNumber}
	compare := func(a, b *storedTransaction) int { return cmp.Compare(a.number, b.number) }
	if q.All {
		candidates, compare = maps.Values(table.byID), func(a, b *storedTransaction) int { return cmp.Compare(a.id, b.id) }
	}
	var best []*storedTransaction
	trim := func() {
		slices.SortFunc(best, compare)
		page.More = page.More || len(best) > q.Limit
		best = best[:min(len(best), q.Limit)]
	}
	for t := range candidates {
		if !strings.HasPrefix(t.id, q.Prefix) || !q.All && !t.currentPhase().Open() || !l.mayUseTransaction(who, acl.Describe, t.id, t) {
			continue
		}
		if page.Total++; compare(t, after) <= 0 || page.More && compare(t, best[q.Limit-1]) > 0 {
			continue
		}
		if best = append(best, t); len(best) >= 2*q.Limit {
			trim()
		}
	}
	trim()
	for _, t := range best {
		page.Transactions = append(page.Transactions, t.summarize())
	}
	return page
}

// FindTransactions returns the transactional ids that the caller may use and whose open or last transaction has one of the numbers.
func (l *Leader) FindTransactions(who Caller, numbers []txn.Number) (found []TransactionSummary) {
	for _, n := range numbers {
		if t := l.state.transactions.byNumber[n]; t != nil && l.mayUseTransaction(who, acl.Describe, t.id, t) {
			found = append(found, t.summarize())
		}
	}
	return found
}

func (t *storedTransaction) summarize() TransactionSummary {
	s := TransactionSummary{Transaction: t.describeWithoutParticipants()}
	if s.Phase.Open() {
		s.Partitions = CountPartitions(t.participants)
	}
	return s
}

// CountPartitions returns the number of participants that are not group coordinators.
func CountPartitions(participants []txn.Participant) (n int) {
	for _, p := range participants {
		if !p.IsCoordinator() {
			n++
		}
	}
	return n
}
