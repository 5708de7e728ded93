package partition

import (
	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// Marker ends a transaction in the partition: a replica.Request. It is idempotent.
type Marker struct {
	txn.Marker

	// Done is called exactly once, on the shard's goroutine, when the marker is applied here or failed. It must not block.
	Done func(*Marker)

	Err   error // result; see StatusOf
	Ended bool  // result: it has closed an open transaction

	takesOffset bool
}

// Size is what the request counts for (replica.Request).
func (m *Marker) Size() int { return record.HeaderSize }

// Proposed does nothing: a marker lends no memory (replica.Request).
func (m *Marker) Proposed() {}

// Fail ends the request without a result of the state machine (replica.Request).
func (m *Marker) Fail(err error) {
	m.Err = err
	m.Done(m)
}

// supersedes reports whether the producer is past a transaction, so that its marker has nothing to do.
func (s standing) supersedes(number txn.Number) bool {
	return number != s.open && number <= max(s.ended, s.open)
}

// admitMarker returns a marker record if the transaction has batches here. Otherwise it returns an end record, which takes no offset but
// still refuses a batch that is on its way.
func (p *Replica) admitMarker(m *Marker) []byte {
	id := m.Producer.ID
	applied, _ := p.state.transactions.standingOf(id)
	s, _ := p.admittedStanding(id)
	switch {
	case !p.leading:
		m.Fail(replica.ErrNotAdmitted)
		return nil
	case m.Number == 0, id < 0, m.Producer.Epoch < 0, s.batches && p.admitNext == maxOffset:
		m.Fail(wire.ErrInvalidCommand)
		return nil
	case applied.supersedes(m.Number):
		m.Done(m)
		return nil
	case s.supersedes(m.Number):
		m.Fail(wire.ErrTransientNotCommitted) // by an entry in flight, which may yet be lost
		return nil
	case s.open != 0 && s.open != m.Number:
		p.reportSuperseded(id, s.open)
		m.Fail(cmd.ErrTransactionBusy)
		return nil
	}
	p.transactionAdmission().begin(id, standing{epoch: max(s.epoch, m.Producer.Epoch), ended: max(s.ended, m.Number)})
	p.admitTime = p.entryTime()
	if m.takesOffset = s.batches; !m.takesOffset {
		return record.AppendControl(nil, record.KindEndTransaction, appendEnd(nil, p.admitTime, m.Marker))
	}
	p.admitNext++
	return record.AppendMarker(nil, record.Position{Partition: p.cfg.Partition, Offset: p.admitNext - 1, Timestamp: p.admitTime}, m.Marker)
}

// undoMarker takes back admitMarker.
func (p *Replica) undoMarker(m *Marker) {
	p.admission.undo(m.Producer.ID)
	if m.takesOffset {
		p.admitNext--
	}
}

// trackTransaction updates the transaction table for a data record with the offsets from state.next up to next. It reports whether the
// record has closed an open transaction.
func (p *Replica) trackTransaction(e record.Entry, next uint64) (closed bool) {
	switch producer, number, transactional := record.TransactionOf(e.Data); {
	case transactional:
		p.transactionTable().recordBatch(producer, number, p.state.next, next, p.state.stamp)
		p.admission.complete(producer.ID)
	case record.IsGap(e.Data):
		p.transactionTable()
	case record.IsSparse(e.Data):
		p.transactionTable().visibleEnd = next // with the table, readers do not take offsets for messages
	case record.IsMarker(e.Data):
		return p.endTransaction(record.MarkerOf(e.Data), e.Index)
	case record.IsKept(e.Data) && record.KeptOf(e.Data).Hidden > 0:
		if t, k := p.transactionTable(), record.KeptOf(e.Data); k.Messages > 0 {
			t.visibleEnd = next - uint64(k.Hidden)
		}
	case p.state.transactions != nil:
		p.state.transactions.visibleEnd = next
	}
	return false
}

// endTransaction applies a marker of either form, and reports whether it has closed an open transaction.
func (p *Replica) endTransaction(m txn.Marker, index uint64) bool {
	closed, committed := p.transactionTable().recordMarker(m, index, p.state.next)
	p.admission.complete(m.Producer.ID)
	for _, o := range committed {
		if p.offsetIs(o.target(), o.Expected) { // otherwise a later write has changed it, and wins
			p.offsets.store(o.target(), storedOffset{offset: o.Offset, touched: p.state.stamp, name: o.Name})
		}
	}
	return closed
}

func (p *Replica) applyEnd(e record.Entry, body []byte, rs []replica.Request) error {
	at, m, err := decodeEnd(body)
	if err != nil {
		return p.broken(e, "end of a transaction", err)
	}
	p.advance(at)
	closed := p.endTransaction(m, e.Index)
	p.publish()
	completeMarkers(rs, closed)
	p.notifyProgress()
	return nil
}

func completeMarkers(rs []replica.Request, closed bool) {
	for _, r := range rs {
		if m, ok := r.(*Marker); ok {
			m.Ended = closed
			m.Done(m)
		}
	}
}
