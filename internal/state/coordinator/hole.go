package coordinator

import (
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// A lost record may have been any group's offsets or any transaction's decision, so the machine stops at it. An operator's recovery
// replaces it by a hole, after which the replay continues.
//
// Groups keep their other records. A transactional id is in doubt from the hole until its next decision or initialization, which tell its
// state again. An id that is still in doubt at the end of the log refuses its producer: the transaction that it would commit may be
// missing, or lack a participant.

// ErrLostRecord is the result of applying an entry of which no intact copy exists.
var ErrLostRecord = errors.New("a coordinator record is corrupt, and no other replica has it")

const (
	// unknownEpoch is the epoch of an id that is in doubt.
	unknownEpoch = -1
	// unknownTimeout is the transaction timeout of an id whose first record was lost.
	unknownTimeout = 15 * time.Minute
)

// HoleEntry returns the log entry that takes the place of one or more lost entries, or of a lost tail.
func HoleEntry() []byte {
	return (&logRecord{kind: recordHole}).entry()
}

func (t *storedTransaction) inDoubt() bool { return t.producer.Epoch == unknownEpoch }

func (tt *transactionTable) applyHole() {
	for _, t := range tt.byID {
		t.producer.Epoch, t.previous = unknownEpoch, txn.NoProducer
	}
}

// bridgeHole gives an id the state that a record after a hole presupposes, and returns the id or nil. In a log without holes it changes
// nothing: no id is in doubt, and a decision always precedes the deletion of its id.
func (tt *transactionTable) bridgeHole(r *logRecord) *storedTransaction {
	t := tt.byID[r.group]
	other := tt.byNumber[r.number]
	decides := r.kind == recordDecide && r.number != 0 && (other == nil || other == t)
	switch {
	case t == nil && decides:
		t = &storedTransaction{id: r.group, owner: r.user, replaced: -1, timeout: unknownTimeout}
		tt.byID[t.id] = t
	case t == nil, !t.inDoubt():
		return t
	default:
		tt.unlink(t)
	}
	switch {
	case decides && (t.phase == Ongoing || r.number > t.number):
		t.producer, t.phase, t.number, tt.last = r.producer, Ongoing, r.number, max(tt.last, r.number)
	case r.kind == recordInit, r.kind == recordDecide && r.number == 0:
		t.producer = r.producer
		t.closeAfterHole()
	case r.kind == recordAdd && t.phase.prepared(),
		t.phase == Ongoing && (r.kind == recordComplete && r.number == t.number || r.kind == recordForget):
		t.closeAfterHole()
	}
	tt.link(t)
	return t
}

// closeAfterHole ends an open transaction whose last records were lost. Without its decision, it is forgotten.
func (t *storedTransaction) closeAfterHole() {
	if t.participants = nil; t.phase == Ongoing {
		t.phase, t.number = TransactionEmpty, 0
	} else if t.phase.prepared() {
		t.phase = t.phase.completed()
	}
}

// logForgetDoubtful replaces the abort of a transaction that may have been committed. No markers are sent, so each participant in which
// it is still open asks for the outcome, and reports the loss.
func (l *Leader) logForgetDoubtful(t *storedTransaction, done func(error)) error {
	forget := l.transactionRecord(recordForget, t)
	forget.time, forget.tracked = t.used, true
	return l.logChange(forget, 0, done)
}
