package partition

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

// Bounds of the transaction table.
const (
	// MaxOpenTransactions is how many transactions the primary lets be open at once.
	MaxOpenTransactions = 2048
	// MaxEndedTransactions is how many producers without an open transaction a partition remembers. The marker of one more evicts the
	// longest idle one. Apply depends on it, so all replicas must agree on it.
	MaxEndedTransactions = 4096
)

// Ends are the limits of a partition's readers: Readable <= Stable <= Next. None is below the log start, and only a purge lowers one.
type Ends struct {
	// Next is the offset of the next record (the high watermark).
	Next uint64
	// Stable is the first offset of the oldest open transaction, or Next (the last stable offset).
	Stable uint64
	// Readable is Stable, or the offset after the last plain or committed message if that is lower.
	Readable uint64
}

// standing is what decides whether a producer may write. The zero value is that of an unknown producer.
type standing struct {
	epoch   int16
	ended   txn.Number // of its last marker
	open    txn.Number // 0 = it has no open transaction
	batches bool       // the open transaction has batches, so its marker takes an offset
}

// checkGrant returns why a grant does not permit a write, or 0. forgotten is that of the table.
func (s standing) checkGrant(g txn.Grant, forgotten uint64) wire.ErrorCode {
	if g.Producer.Epoch < s.epoch {
		return cmd.ErrProducerFenced
	}
	if g.Number <= s.ended {
		return cmd.ErrNotInTransaction
	}
	switch {
	case g.Number == s.open:
		return 0
	case g.Number < s.open:
		return cmd.ErrNotInTransaction
	case s.open != 0:
		return cmd.ErrTransactionBusy
	}
	// The transaction's marker may have been evicted. A row proves nothing: a late, older marker can have recreated it.
	if g.Seen < forgotten {
		return cmd.ErrStaleGrant
	}
	return 0
}

// transactionRow is the applied state of one transactional producer.
type transactionRow struct {
	standing

	id          int64
	endedIndex  uint64           // of the entry of its last marker
	first, next uint64           // the open transaction's batches are in this range of offsets
	prepared    []PreparedOffset // of the open transaction
	element     *list.Element    // in transactionTable.idle; nil while a transaction is open

	superseded bool   // see txn.Open; not replicated
	since      uint64 // see OpenSince; not replicated
}

// transactionTable is the applied state of transactions. It exists from a partition's first transaction or gap on. The shard's goroutine
// is its only writer; it reads without the lock, everybody else with it.
type transactionTable struct {
	hidden       hiddenRanges     // a cache of readers, with its own lock
	hiddenRemote hiddenRanges     // likewise, for offloaded offsets
	counts       visibleCounts    // likewise
	onMarkerLost func(LostMarker) // may be nil

	mu       sync.RWMutex
	rows     map[int64]*transactionRow
	open     []*transactionRow // those with batches ascend by first offset
	idle     list.List         // the other rows, oldest marker first
	prepared map[offsetKey]*transactionRow

	forgotten  uint64 // the highest endedIndex of an evicted row
	visibleEnd uint64 // the offset after the last plain or committed message
	aborts     abortTable

	ends                Ends // as published
	publishedVisibleEnd uint64
}

func newTransactionTable(visibleEnd uint64) *transactionTable {
	return &transactionTable{rows: map[int64]*transactionRow{}, prepared: map[offsetKey]*transactionRow{}, visibleEnd: visibleEnd}
}

// standingOf returns the applied standing of a producer, and forgotten; t may be nil.
func (t *transactionTable) standingOf(id int64) (s standing, forgotten uint64) {
	if t == nil {
		return s, 0
	}
	if r := t.rows[id]; r != nil {
		s = r.standing
	}
	return s, t.forgotten
}

// rowFor returns the row for an entry of a transaction, outside the idle list. It requires t.mu.
func (t *transactionTable) rowFor(producer txn.Producer, number txn.Number) *transactionRow {
	r := t.rows[producer.ID]
	switch {
	case r == nil:
		r = &transactionRow{id: producer.ID}
		t.rows[r.id] = r
	case r.element != nil:
		t.idle.Remove(r.element)
		r.element = nil
	case r.open < number:
		// No primary admits this, so the marker was in a lost entry. It came after the last batch, and its outcome is unknown.
		if t.onMarkerLost != nil {
			t.onMarkerLost(LostMarker{r.id, r.first, r.next})
		}
		t.close(r, false, r.next)
	}
	r.epoch = max(r.epoch, producer.Epoch)
	return r
}

// begin returns the row of a transaction, which it opens if necessary. It requires t.mu.
func (t *transactionTable) begin(producer txn.Producer, number txn.Number) *transactionRow {
	r := t.rowFor(producer, number)
	if r.open == 0 {
		r.open, t.open = number, append(t.open, r)
	}
	return r
}

// recordBatch adds a range of offsets to a transaction, at an entry time.
func (t *transactionTable) recordBatch(producer txn.Producer, number txn.Number, base, next, at uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.begin(producer, number)
	if !r.batches {
		r.batches, r.first, r.since = true, base, at
		t.removeOpen(r)
		t.open = append(t.open, r)
	}
	r.next = next
}

// recordMarker applies a marker, which has an index and an offset. It reports whether that has closed an open transaction, and returns
// the offsets that a commit stores.
func (t *transactionTable) recordMarker(m txn.Marker, index, offset uint64) (closed bool, committed []PreparedOffset) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.rowFor(m.Producer, m.Number)
	r.ended, r.endedIndex = max(r.ended, m.Number), index
	if closed = r.open == m.Number; closed {
		if m.Commit {
			committed = r.prepared
		}
		t.close(r, m.Commit, offset)
	}
	if r.open == 0 {
		r.element = t.idle.PushBack(r)
	}
	if t.idle.Len() > scale.EndedTransactions.Or(MaxEndedTransactions) {
		t.evict(t.idle.Remove(t.idle.Front()).(*transactionRow))
	}
	return closed, committed
}

// close ends the open transaction of a row. It requires t.mu.
func (t *transactionTable) close(r *transactionRow, commit bool, markerOffset uint64) {
	switch {
	case !r.batches:
	case commit:
		t.visibleEnd = max(t.visibleEnd, r.next)
	default:
		t.aborts.recent = append(t.aborts.recent, txn.Abort{ProducerID: r.id, FirstOffset: r.first, MarkerOffset: markerOffset})
	}
	for _, o := range r.prepared {
		delete(t.prepared, o.target())
	}
	t.removeOpen(r)
	r.open, r.batches, r.first, r.next, r.prepared, r.superseded = 0, false, 0, 0, nil, false
}

func (t *transactionTable) removeOpen(r *transactionRow) {
	i := slices.Index(t.open, r)
	t.open = slices.Delete(t.open, i, i+1)
}

func (t *transactionTable) evict(r *transactionRow) {
	t.forgotten = max(t.forgotten, r.endedIndex)
	delete(t.rows, r.id)
}

// evictExpired evicts the longest idle rows as far as their producers have left the producer table.
func (t *transactionTable) evictExpired(producers *producerTable) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := t.idle.Front(); e != nil; e = t.idle.Front() {
		if r := producers.rows[uint64(e.Value.(*transactionRow).id)]; r != nil && len(r.committed) > 0 {
			return
		}
		t.evict(t.idle.Remove(e).(*transactionRow))
	}
}

// evictAll is for a purge. An open transaction may continue, without its earlier batches and offsets.
func (t *transactionTable) evictAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.rows { // the order of the map reaches nothing
		t.evict(r)
	}
	t.idle.Init()
	clear(t.prepared)
	t.open, t.visibleEnd = nil, 0
}

// stepBack follows a step back of the entry time; t may be nil.
func (t *transactionTable) stepBack(to uint64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.open {
		r.since = min(r.since, to)
	}
}

// publish computes the ends of a log with the offsets from keep up to next.
func (t *transactionTable) publish(keep, next uint64) {
	stable := next
	if i := slices.IndexFunc(t.open, func(r *transactionRow) bool { return r.batches }); i >= 0 {
		stable = max(keep, t.open[i].first)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ends = Ends{Next: next, Stable: stable, Readable: max(keep, min(stable, t.visibleEnd))}
	t.publishedVisibleEnd = t.visibleEnd
}

// hiddenBefore counts the offsets between the last message and start. t may be nil. It may be called from any goroutine.
func (t *transactionTable) hiddenBefore(start uint64) uint64 {
	if t == nil {
		return 0
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	return start - min(start, t.publishedVisibleEnd)
}

// transactionTable returns the table, which it creates on first use. That must precede the change of state.next.
func (p *Replica) transactionTable() *transactionTable {
	if p.state.transactions == nil {
		p.state.transactions = newTransactionTable(p.state.next)
		p.state.transactions.onMarkerLost = p.cfg.OnMarkerLost
		p.publish()
	}
	return p.state.transactions
}

// Transactional reports whether the partition has ever had a transaction, gap or sparse record. It may be called from any goroutine.
func (p *Replica) Transactional() bool { return p.transactions.Load() != nil }

// Ends returns the limits of readers, from one applied state. It may be called from any goroutine.
func (p *Replica) Ends() Ends {
	next := p.next.Load() // first: the table is published before any offset that it hides
	t := p.transactions.Load()
	if t == nil {
		return Ends{next, next, next}
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.ends
}

// GrantValid reports whether the applied state leaves a grant usable, so that its holder need not ask for another. Admission has the last
// word. It may be called from any goroutine.
func (p *Replica) GrantValid(g txn.Grant) bool {
	t := p.transactions.Load()
	if t != nil {
		t.mu.RLock()
		defer t.mu.RUnlock()
	}
	s, forgotten := t.standingOf(g.Producer.ID)
	code := s.checkGrant(g, forgotten)
	return code == 0 || code == cmd.ErrTransactionBusy
}

// OpenSince returns a time since 1970 by which an open transaction had begun. Its number is in the future if a clock was ever ahead, so
// the time of its first batch counts too, or that of the checkpoint that restored it. It may be called from any goroutine.
func (p *Replica) OpenSince(producerID int64, n txn.Number) time.Duration {
	if t := p.transactions.Load(); t != nil {
		t.mu.RLock()
		defer t.mu.RUnlock()
		if r := t.rows[producerID]; r != nil && r.open == n && r.batches {
			return min(n.Time(), time.Duration(r.since)*time.Microsecond)
		}
	}
	return n.Time()
}

// OpenTransactions lists the transactions that have batches or prepared offsets but no marker. One without batches has Ends.Next as its
// first offset. It may be called from any goroutine.
func (p *Replica) OpenTransactions() (open []txn.Open) {
	t := p.transactions.Load()
	if t == nil {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, r := range t.open {
		o := txn.Open{Producer: txn.Producer{ID: r.id, Epoch: r.epoch}, Number: r.open, FirstOffset: t.ends.Next, Superseded: r.superseded}
		if r.batches {
			o.FirstOffset = r.first
		}
		open = append(open, o)
	}
	return open
}
