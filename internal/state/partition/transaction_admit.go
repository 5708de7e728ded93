package partition

import (
	"slices"
	"time"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// transactionAdmission is the primary's admission state for transactions. It is allocated on first use.
type transactionAdmission struct {
	// inflight has, for each entry of a producer that is admitted and not applied, the standing after it; oldest first.
	inflight map[int64][]standing
	// indexAfter is the monotonic time before which no abort index is proposed, because one may be in flight.
	indexAfter time.Duration
}

func (p *Replica) transactionAdmission() *transactionAdmission {
	if p.admission == nil {
		p.admission = &transactionAdmission{inflight: map[int64][]standing{}}
	}
	return p.admission
}

// begin puts an admitted entry of a producer in flight.
func (a *transactionAdmission) begin(id int64, after standing) {
	a.inflight[id] = append(a.inflight[id], after)
}

// undo takes back the newest begin of a producer.
func (a *transactionAdmission) undo(id int64) { a.remove(id, len(a.inflight[id])-1) }

// complete is told of each applied entry of a producer. a may be nil. A primary applies only its own entries, in the order of admission.
func (a *transactionAdmission) complete(id int64) {
	if a != nil && len(a.inflight[id]) > 0 {
		a.remove(id, 0)
	}
}

func (a *transactionAdmission) remove(id int64, at int) {
	if a.inflight[id] = slices.Delete(a.inflight[id], at, at+1); len(a.inflight[id]) == 0 {
		delete(a.inflight, id)
	}
}

// admittedStanding is transactionTable.standingOf after the entries in flight. It ignores a purge among them, which only forgets.
func (p *Replica) admittedStanding(id int64) (s standing, forgotten uint64) {
	s, forgotten = p.state.transactions.standingOf(id)
	if p.admission != nil {
		if inflight := p.admission.inflight[id]; len(inflight) > 0 {
			s = inflight[len(inflight)-1]
		}
	}
	return s, forgotten
}

// continuesTransaction reports whether a send belongs to a transaction that is open in this partition.
func (p *Replica) continuesTransaction(s *Send) bool {
	standing, _ := p.admittedStanding(s.Grant.Producer.ID)
	return s.Grant.Number != 0 && standing.open == s.Grant.Number
}

// admitGrant decides whether a grant permits a write, and returns the producer's standing after that write.
func (p *Replica) admitGrant(g txn.Grant) (standing, wire.ErrorCode) {
	if g.Producer.ID < 0 || g.Producer.Epoch < 0 {
		return standing{}, wire.ErrInvalidCommand
	}
	s, forgotten := p.admittedStanding(g.Producer.ID)
	code := s.checkGrant(g, forgotten)
	switch {
	case code == cmd.ErrTransactionBusy:
		p.reportSuperseded(g.Producer.ID, s.open)
	case code == 0 && s.open == 0 && p.tooManyOpen():
		code = cmd.ErrTooManyTransactions
	}
	s.epoch, s.open = g.Producer.Epoch, g.Number
	return s, code
}

// tooManyOpen reports whether the open transactions, including those that begin with an entry in flight, have reached their limit.
func (p *Replica) tooManyOpen() bool {
	t, inflight, open := p.state.transactions, p.transactionAdmission().inflight, 0
	if t != nil {
		open = len(t.open)
	}
	if open+len(inflight) < MaxOpenTransactions {
		return false
	}
	for id, entries := range inflight {
		if applied, _ := t.standingOf(id); entries[len(entries)-1].open != 0 && applied.open == 0 {
			open++
		}
	}
	return open >= MaxOpenTransactions
}

// reportSuperseded flags an open transaction whose producer has presented a higher number. One that is still in flight is flagged when
// the refused request is repeated.
func (p *Replica) reportSuperseded(id int64, open txn.Number) {
	t := p.state.transactions
	if applied, _ := t.standingOf(id); applied.open != open {
		return
	}
	t.mu.Lock()
	t.rows[id].superseded = true
	t.mu.Unlock()
	if p.cfg.OnSuperseded != nil {
		p.cfg.OnSuperseded()
	}
}

// admitProducer reports whether a send passes the checks of its producer's transaction and sequence, and puts it in flight if so.
// Otherwise the send is completed.
func (p *Replica) admitProducer(s *Send) bool {
	if s.Grant.Number == 0 {
		if code := p.checkPlainBatch(s.Batch); code != 0 {
			s.Fail(code)
			return false
		}
		return p.admitSequence(s)
	}
	after, code := standing{}, bindProducer(s)
	if code == 0 {
		after, code = p.admitGrant(s.Grant)
	}
	if code != 0 {
		s.Fail(code)
		return false
	}
	if !p.admitSequence(s) {
		return false
	}
	after.batches = true
	p.transactionAdmission().begin(s.Grant.Producer.ID, after)
	return true
}

// bindProducer writes the producer of the grant into an Iggy batch. A packed record must already have it.
func bindProducer(s *Send) wire.ErrorCode {
	want := record.Sequence{Producer: uint64(s.Grant.Producer.ID), Epoch: uint16(s.Grant.Producer.Epoch), First: uint32(s.Sequence)}
	if record.IsPacked(s.Batch) {
		if got, _, ok := record.SequenceOf(s.Batch); !ok || got.Producer != want.Producer || got.Epoch != want.Epoch {
			return wire.ErrInvalidCommand
		}
		return 0
	}
	if s.Sequence < 0 {
		return wire.ErrInvalidCommand
	}
	record.PutSequence(s.Batch, want)
	return 0
}

// checkPlainBatch refuses a batch outside a transaction if its producer is fenced or has one open.
func (p *Replica) checkPlainBatch(header []byte) wire.ErrorCode {
	if p.state.transactions == nil && p.admission == nil {
		return 0
	}
	b, ok := sequencedOf(header)
	if !ok || b.protocol != record.Kafka {
		return 0
	}
	switch s, _ := p.admittedStanding(int64(b.producer)); {
	case int16(b.epoch) < s.epoch:
		return cmd.ErrProducerFenced
	case s.open != 0:
		return cmd.ErrTransactionState
	}
	return 0
}
