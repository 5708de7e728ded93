package partition

import (
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// The retry of an evicted producer cannot be told from a new batch, so a table grows rather than evict one that may still retry. Apply
// depends on these bounds, so all replicas must agree on them.
const (
	// maxRetainedProducers limits that growth. It exceeds MaxOpenTransactions, so a full table always has a producer to evict.
	maxRetainedProducers = 32768
	// retryWindow is how long a producer may retry, in µs. Clients give up after two to five minutes by default.
	retryWindow = 15 * 60 * 1_000_000
)

// onlySurplus follows the cutoff in the record of shrinkProducers.
const onlySurplus = 1

// recordProducer remembers an applied batch of a producer.
func (s *state) recordProducer(b sequenced) {
	t := s.table(b.protocol)
	before := t.byUse.Len()
	if t.record(b, s.stamp); t.byUse.Len() > before {
		t.evict(0, s.transactionsOf(t))
	}
}

// transactionsOf returns the transactions of a table's producers, or nil.
func (s *state) transactionsOf(t *producerTable) *transactionTable {
	if s.transactions == nil || t != s.table(record.Kafka) {
		return nil
	}
	return s.transactions
}

// shrinkProducers returns the record that evicts the surplus producers whose retry window has passed, or nil if none is due. The primary
// measures that window, because entry time follows a step of the clock.
func (p *Replica) shrinkProducers(t *producerTable) []byte {
	if !t.retains || t.byUse.Len() <= scale.Producers.Or(MaxProducers) {
		return nil
	}
	cutoff := p.idleCutoff(scale.RetryWindow.OrMicros(retryWindow))
	if cutoff == 0 || !t.idleSince(cutoff) {
		return nil
	}
	return record.AppendControl(nil, record.KindForgetProducers, append(le.AppendUint64(nil, cutoff), onlySurplus))
}

// evict shrinks the table towards MaxProducers, longest idle first. A table that retains spares the producers with an open transaction
// and, unless it is full, those that were used after the cutoff. transactions may be nil.
func (t *producerTable) evict(cutoff uint64, transactions *transactionTable) {
	for e := t.byUse.Front(); e != nil && t.byUse.Len() > scale.Producers.Or(MaxProducers); {
		r := e.Value.(*producerRow)
		e = e.Next()
		if t.retains && t.byUse.Len() <= maxRetainedProducers && (cutoff == 0 || r.used > cutoff) {
			return
		}
		if s, _ := transactions.standingOf(int64(r.id)); !t.retains || s.open == 0 {
			t.forget(r)
		}
	}
}

// retainProducers returns the record from which on the tables retain, or nil if none is due. The log has to say when that rule begins,
// because earlier entries were applied without it. The record is repeated until it has been applied.
func (p *Replica) retainProducers() []byte {
	for t := range p.state.producers.all {
		if !t.retains && len(t.rows) >= scale.Producers.Or(MaxProducers)/2 {
			return record.AppendControl(nil, record.KindForgetProducers, nil)
		}
	}
	return nil
}

// spareOpenTransactions lowers the cutoff of an expiry so that it keeps the producers with an open transaction, which may last for days.
func (s *state) spareOpenTransactions(cutoff uint64) uint64 {
	if s.transactions == nil {
		return cutoff
	}
	for _, open := range s.transactions.open {
		if r := s.table(record.Kafka).rows[uint64(open.id)]; r != nil && r.element != nil {
			cutoff = min(cutoff, ago(r.used, 1))
		}
	}
	return cutoff
}
