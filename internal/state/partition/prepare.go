package partition

import (
	"math"
	"slices"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// NoOffset is the PreparedOffset.Expected of a consumer that has no committed offset, or one before the first message.
const NoOffset = wire.OffsetBeforeFirst

// PreparedOffset is a compare-and-set of a consumer's offset, which takes effect when its transaction commits. If a write outside a
// transaction changes the offset before that, the later write wins.
type PreparedOffset struct {
	Kind     wire.ConsumerKind
	Key      uint32 // as in OffsetWrite
	Name     string // as in OffsetWrite
	Expected uint64 // the committed offset that the consumer started from, or NoOffset
	Offset   uint64
}

func (o PreparedOffset) target() offsetKey { return offsetKey{o.Kind, o.Key} }

// Prepare adds an offset to a transaction: a replica.Request. It is idempotent. It fails with command.ErrOffsetConflict if the committed
// offset is not the expected one or another transaction has prepared it, and is otherwise refused like a transactional Send.
type Prepare struct {
	Grant  txn.Grant
	Offset PreparedOffset

	// Done is called exactly once, on the shard's goroutine. It must not block.
	Done func(*Prepare)
	Err  error // result; see StatusOf
}

// Size is what the request counts for (replica.Request).
func (q *Prepare) Size() int { return offsetWriteSize + len(q.Offset.Name) }

// Proposed does nothing: the request lends no memory (replica.Request).
func (q *Prepare) Proposed() {}

// Fail ends the request without a result of the state machine (replica.Request).
func (q *Prepare) Fail(err error) {
	q.Err = err
	q.Done(q)
}

// admitPrepare checks only the grant. The comparison is left to apply, because writes of the offset may be in flight.
func (p *Replica) admitPrepare(q *Prepare) []byte {
	o := q.Offset
	switch {
	case !p.leading:
		q.Fail(replica.ErrNotAdmitted)
		return nil
	case !validKind(o.Kind), len(o.Name) > math.MaxUint8:
		q.Fail(wire.ErrInvalidCommand)
		return nil
	case o.Kind == wire.ConsumerGroup:
		o.Name = ""
	}
	after, code := p.admitGrant(q.Grant)
	if code != 0 {
		q.Fail(code)
		return nil
	}
	p.transactionAdmission().begin(q.Grant.Producer.ID, after)
	body := appendPrepare(nil, prepareRecord{q.Grant.Producer, q.Grant.Number, p.cfg.OffsetKeys, o})
	return record.AppendControl(nil, record.KindPrepareOffset, body)
}

func (p *Replica) applyPrepare(e record.Entry, body []byte, rs []replica.Request) error {
	rec, err := decodePrepare(body)
	if err != nil {
		return p.broken(e, "prepared offset", err)
	}
	p.waiveExpectation(e, &rec.offset)
	code := p.prepareOffset(rec)
	p.admission.complete(rec.producer.ID)
	p.publish()
	for _, r := range rs {
		if q, ok := r.(*Prepare); ok {
			if code != 0 {
				q.Err = code
			}
			q.Done(q)
		}
	}
	return nil
}

// prepareOffset opens the transaction even if it refuses the offset, as admission has assumed.
func (p *Replica) prepareOffset(rec prepareRecord) wire.ErrorCode {
	t, o := p.transactionTable(), rec.offset
	t.mu.Lock()
	defer t.mu.Unlock()
	r, target := t.begin(rec.producer, rec.number), o.target()
	switch holder := t.prepared[target]; {
	case holder != nil && holder != r, !p.offsetIs(target, o.Expected):
		return cmd.ErrOffsetConflict
	case o.Offset >= p.state.next && o.Kind != external:
		return wire.ErrInvalidOffset
	case holder == r:
		r.prepared[slices.IndexFunc(r.prepared, func(old PreparedOffset) bool { return old.target() == target })] = o
		return 0
	case p.exceedsOffsetKeys(target, rec.bound):
		return wire.ErrTooManyConsumerOffsets
	}
	r.prepared, t.prepared[target] = append(r.prepared, o), r
	return 0
}

// PreparedConsumers lists the consumers of a kind whose offset an open transaction has prepared. It may be called from any goroutine.
func (p *Replica) PreparedConsumers(kind wire.ConsumerKind) (keys []uint32) {
	t := p.transactions.Load()
	if t == nil {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, r := range t.open {
		for _, o := range r.prepared {
			if o.Kind == kind {
				keys = append(keys, o.Key)
			}
		}
	}
	return keys
}

// offsetIs reports whether a consumer's committed offset is the expected one, which may be NoOffset.
func (p *Replica) offsetIs(target offsetKey, expected uint64) bool {
	if stored, ok := p.offsets.stored[target]; ok {
		return stored.offset == expected
	}
	return expected == NoOffset
}

// exceedsOffsetKeys reports whether a key is new, and the stored and prepared keys of its kind have reached a bound. A commit cannot fail,
// so this is checked beforehand.
func (p *Replica) exceedsOffsetKeys(target offsetKey, bound int) bool {
	if _, ok := p.offsets.stored[target]; ok {
		return false
	}
	keys := p.offsets.count(target.kind)
	for k := range p.state.transactions.prepared {
		if _, ok := p.offsets.stored[k]; !ok && k.kind == target.kind {
			keys++
		}
	}
	return keys >= bound
}
