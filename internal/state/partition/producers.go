package partition

import (
	"container/list"
	"slices"

	"github.com/whippetmq/whippet/internal/base/scale"
	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// Bounds of the producer table. Apply depends on the first two, so all replicas must agree on them.
const (
	// MaxProducers is how many producers of each protocol a partition always remembers; see producerTable.evict.
	MaxProducers = 4096
	// RememberedBatches is how many committed batches of a producer are recognized when they are repeated.
	RememberedBatches = 5
	// producerExpiry is how long an idle producer is remembered, in µs.
	producerExpiry = 24 * 3600 * 1_000_000

	// sequenceMask wraps a sequence number: 0 follows 2^31-1.
	sequenceMask = 1<<31 - 1
)

// producerBatch is a batch of a producer that is committed or in flight.
type producerBatch struct {
	offset       uint64
	first, count uint32 // sequence numbers
	epoch        uint16
	naming       record.Naming
}

// producerRow is what a partition knows of one producer.
type producerRow struct {
	id        uint64
	committed []producerBatch // the last RememberedBatches of its newest epoch, oldest first
	used      uint64          // entry time of the newest one, µs
	element   *list.Element   // in producerTable.byUse; nil while committed is empty

	inflight []producerBatch // oldest first; admission state
}

// producerTable holds the idempotent producers of one protocol. The zero value is empty.
type producerTable struct {
	rows  map[uint64]*producerRow
	byUse list.List // the rows with committed batches, longest idle first
	// forgotten is the highest id that ever left the table, plus one; 0 = none has.
	forgotten uint64
	// retains says that the table keeps the producers that may still retry, beyond MaxProducers.
	retains bool
}

// producers has a table for each protocol.
type producers [record.Protocols]producerTable

// sequenced is the producer of a stamped or unstamped data batch, and the batch as a row remembers it.
type sequenced struct {
	producerBatch

	protocol record.Protocol
	producer uint64

	mayRestart bool // see Send.MayRestart
}

// repeats reports whether b is a retry of other. Equal sequence numbers do not prove that across a rename, or if b may restart a sequence.
func (b sequenced) repeats(other producerBatch) bool {
	ambiguous := b.naming.Renames != other.naming.Renames || b.mayRestart && b.first == 0 && b.named() && other.named()
	return b.epoch == other.epoch && b.first == other.first && b.count == other.count &&
		(!ambiguous || b.naming.Fingerprint == other.naming.Fingerprint)
}

// sequencedOf reports false for a batch without a producer.
func sequencedOf(header []byte) (sequenced, bool) {
	s, protocol, ok := record.SequenceOf(header)
	if !ok {
		return sequenced{}, false
	}
	if record.IsTransactional(header) {
		protocol = record.Kafka
	}
	b := producerBatch{record.BaseOffset(header), s.First, record.MessageCount(header), s.Epoch, record.NamingOf(header)}
	return sequenced{producerBatch: b, protocol: protocol, producer: s.Producer}, true
}

// check decides whether a batch may be appended. If it was committed before, it returns the offset that it got then.
func (t *producerTable) check(b sequenced, resumes, strict bool) (offset uint64, repeated bool, code wire.ErrorCode) {
	r := t.rows[b.producer]
	if r == nil {
		// Without this rule a producer's second batch could overtake its refused first. Kafka's ids are given in ascending order, so one
		// that may have been forgotten can be told from a new one, and may continue. Iggy's clients continue with a new epoch instead.
		// strict forbids that if an earlier batch may have been refused. In a transaction, that happens whenever the grant is late.
		if b.first != 0 && !resumes && (b.protocol != record.Kafka || b.producer >= t.forgotten || strict) {
			return 0, false, cmd.ErrProducerUnknown
		}
		return 0, false, 0
	}
	if i := slices.IndexFunc(r.committed, b.repeats); i >= 0 {
		return r.committed[i].offset, true, 0
	}
	if slices.ContainsFunc(r.inflight, b.repeats) {
		return 0, false, wire.ErrTransientNotCommitted
	}
	var next uint32
	switch newest := r.newest(); {
	case len(r.committed) > 0 && b.epoch < r.committed[0].epoch:
		return 0, false, cmd.ErrProducerFenced
	case b.epoch < newest.epoch:
		return 0, false, wire.ErrTransientNotAccepted // fencing is final, so it waits until the newer epoch is committed
	case b.naming.Renames != newest.naming.Renames: // the producer begins a sequence, or continues one from another topic
		if b.first != 0 && !resumes {
			return 0, false, cmd.ErrProducerUnknown
		}
		next = b.first
	case b.epoch == newest.epoch:
		next = (newest.first + newest.count) & sequenceMask
	}
	switch {
	case b.first != next:
		return 0, false, cmd.ErrProducerSequence
	case len(r.inflight) >= MaxInFlight:
		return 0, false, wire.ErrTransientNotAccepted
	}
	return 0, false, 0
}

// newest is the batch that the next one has to continue.
func (r *producerRow) newest() producerBatch {
	if n := len(r.inflight); n > 0 {
		return r.inflight[n-1]
	}
	return r.committed[len(r.committed)-1]
}

// row finds or creates the row of a producer.
func (t *producerTable) row(id uint64) *producerRow {
	r := t.rows[id]
	if r == nil {
		if t.rows == nil {
			t.rows = map[uint64]*producerRow{}
		}
		r = &producerRow{id: id}
		t.rows[id] = r
	}
	return r
}

// dropIfEmpty deletes a row that has no batch left.
func (t *producerTable) dropIfEmpty(r *producerRow) {
	if len(r.committed) == 0 && len(r.inflight) == 0 {
		delete(t.rows, r.id)
	}
	if len(t.rows) == 0 {
		t.rows = nil // an emptied map keeps its memory
	}
}

// begin puts an admitted batch in flight.
func (t *producerTable) begin(b sequenced) {
	r := t.row(b.producer)
	r.inflight = append(r.inflight, b.producerBatch)
}

// undo takes back the newest begin of a producer.
func (t *producerTable) undo(id uint64) {
	r := t.rows[id]
	r.inflight = r.inflight[:len(r.inflight)-1]
	t.dropIfEmpty(r)
}

// clearInFlight discards the admission state.
func (t *producerTable) clearInFlight() {
	for _, r := range t.rows { // the order of the map reaches nothing
		r.inflight = nil
		t.dropIfEmpty(r)
	}
}

// record remembers a committed batch. at is its entry time. The primary has checked the sequence, and replicas do not check it again.
func (t *producerTable) record(b sequenced, at uint64) {
	r := t.row(b.producer)
	if len(r.inflight) > 0 { // on the primary, which applies its own entries in the order of their admission
		r.inflight = slices.Delete(r.inflight, 0, 1)
	}
	switch n := len(r.committed); {
	case n > 0 && r.committed[0].epoch != b.epoch:
		r.committed = r.committed[:0]
	case n == RememberedBatches:
		r.committed = slices.Delete(r.committed, 0, 1)
	}
	r.committed, r.used = append(r.committed, b.producerBatch), at
	if r.element != nil {
		t.byUse.MoveToBack(r.element)
		return
	}
	r.element = t.byUse.PushBack(r)
}

// longestIdle is nil in a table without committed batches.
func (t *producerTable) longestIdle() *producerRow {
	if e := t.byUse.Front(); e != nil {
		return e.Value.(*producerRow)
	}
	return nil
}

func (t *producerTable) forget(r *producerRow) {
	t.byUse.Remove(r.element)
	r.element, r.committed = nil, nil
	t.forgotten = max(t.forgotten, r.id+1)
	t.dropIfEmpty(r)
}

// idleSince reports whether a producer was last used at or before a time.
func (t *producerTable) idleSince(cutoff uint64) bool {
	r := t.longestIdle()
	return r != nil && r.used <= cutoff
}

// expire forgets the producers that were last used at or before a time.
func (t *producerTable) expire(cutoff uint64) {
	for t.idleSince(cutoff) {
		t.forget(t.longestIdle())
	}
}

// table returns that of a protocol. The tables are allocated on first use, so that partitions without idempotent producers stay small.
func (s *state) table(protocol record.Protocol) *producerTable {
	if s.producers == nil {
		s.producers = new(producers)
	}
	return &s.producers[protocol]
}

// all yields each table; ps may be nil.
func (ps *producers) all(yield func(*producerTable) bool) {
	for i := 0; ps != nil && i < len(ps) && yield(&ps[i]); i++ {
	}
}

// admitSequence reports whether a send continues its producer's sequence. If it does not, the send is completed.
func (p *Replica) admitSequence(s *Send) bool {
	b, ok := sequencedOf(s.Batch)
	if !ok {
		return true
	}
	if s.Grant.Number != 0 { // the ids of transactional producers come from the same source as Kafka's
		b.protocol = record.Kafka
	}
	b.naming = s.Naming // the header gets it with the stamp
	b.mayRestart = s.MayRestart
	switch offset, repeated, code := p.state.table(b.protocol).check(b, s.Resumes, s.Follows || s.Grant.Number != 0); {
	case code != 0:
		s.Fail(code)
		return false
	case repeated:
		p.completeDuplicate(s, offset)
		return false
	}
	b.offset = p.admitNext
	p.state.table(b.protocol).begin(b)
	return true
}

// expireProducers returns the record that forgets idle producers, or nil if none is due.
func (p *Replica) expireProducers(now uint64) []byte {
	if now < p.expiredAt+scale.ExpiryInterval.OrMicros(forgetEvery) || p.mirroring() { // see applyEndMirror
		return nil
	}
	for t := range p.state.producers.all {
		cutoff := p.idleCutoff(scale.IdleProducer.OrMicros(producerExpiry))
		if !t.idleSince(cutoff) {
			continue
		}
		if cutoff = p.state.spareOpenTransactions(cutoff); cutoff > 0 && t.idleSince(cutoff) {
			p.expiredAt = now
			return record.AppendControl(nil, record.KindForgetProducers, le.AppendUint64(nil, cutoff))
		}
	}
	for t := range p.state.producers.all {
		if shrink := p.shrinkProducers(t); shrink != nil {
			p.expiredAt = now
			return shrink
		}
	}
	return nil
}

func (p *Replica) applyForgetProducers(e record.Entry, body []byte) error {
	if len(body) == 0 { // the record of retainProducers
		for protocol := range record.Protocols {
			p.state.table(protocol).retains = true
		}
		return nil
	}
	if len(body) == 9 && body[8] == onlySurplus {
		for t := range p.state.producers.all {
			t.evict(le.Uint64(body), p.state.transactionsOf(t))
		}
		return nil
	}
	if len(body) != 8 {
		return p.broken(e, "forget producers", corrupt("cutoff of %d bytes", len(body)))
	}
	for t := range p.state.producers.all {
		t.expire(le.Uint64(body))
	}
	if t := p.state.transactions; t != nil {
		t.evictExpired(p.state.table(record.Kafka))
	}
	return nil
}
