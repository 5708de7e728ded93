package partition

import (
	"github.com/whippetmq/whippet/internal/record"
	"github.com/whippetmq/whippet/internal/scale"
)

// The retry of an evicted producer cannot be told from a new batch, so a table grows rather than evict one that may still retry. Apply
// depends on these bounds, so all replicas must agree on them.
const (
	// maxRetainedProducers limits that growth. It exceeds MaxOpenTransactions, so a full table always has a producer to evict.
	maxRetainedProducers = 32768
	// retryWindow is how long a producer may retry, in µs. Clients give up after two to five minutes by default.
	retryWindow = 15 * 60 * 1_000_000
)

// recordProducer remembers an applied batch of a producer.
func (s *state) recordProducer(b sequenced) {
	t, transactions := s.table(b.protocol), s.transactions
	if b.protocol != record.Kafka {
		transactions = nil
	}
	before := t.byUse.Len()
	if t.record(b, s.stamp); t.byUse.Len() > before {
		t.evict(s.stamp, transactions)
	}
}

// evict shrinks the table towards MaxProducers, longest idle first. A table that retains spares the producers with an open transaction
// and, unless it is full, those within the retry window. transactions may be nil.
func (t *producerTable) evict(now uint64, transactions *transactionTable) {
	for e := t.byUse.Front(); e != nil && t.byUse.Len() > scale.Producers.Or(MaxProducers); {
		r := e.Value.(*producerRow)
		e = e.Next()
		if t.retains && t.byUse.Len() <= maxRetainedProducers && r.used+scale.RetryWindow.OrMicros(retryWindow) > now {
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
		if !t.retains && len(t.rows) >= scale.Producers.Or(MaxProducers)/2 && p.cfg.RetainsProducers != nil && p.cfg.RetainsProducers() {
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
