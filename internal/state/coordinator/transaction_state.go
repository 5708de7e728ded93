package coordinator

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// TransactionPhase is the state of a transactional id.
type TransactionPhase uint8

// The phases of a transactional id.
const (
	TransactionEmpty TransactionPhase = iota // no transaction has begun since the producer initialized
	Ongoing
	PrepareCommit // decided; the markers are on their way
	PrepareAbort
	CompleteCommit
	CompleteAbort
)

// String returns Kafka's name for the phase.
func (p TransactionPhase) String() string {
	return [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}[p]
}

// Open reports whether a transaction has begun and not all of its markers have been applied.
func (p TransactionPhase) Open() bool { return p == Ongoing || p.prepared() }

func (p TransactionPhase) prepared() bool { return p == PrepareCommit || p == PrepareAbort }

// decidedAs reports whether the phase follows a decision with the given outcome.
func (p TransactionPhase) decidedAs(commit bool) bool {
	if commit {
		return p == PrepareCommit || p == CompleteCommit
	}
	return p == PrepareAbort || p == CompleteAbort
}

// completed returns the phase that follows a prepared one.
func (p TransactionPhase) completed() TransactionPhase { return p + CompleteCommit - PrepareCommit }

const (
	// MaxParticipants limits the partitions and group coordinators of one transaction.
	MaxParticipants = 1 << 15
	// lastEpoch is the highest epoch that a producer is given. The one above it only fences.
	lastEpoch = math.MaxInt16 - 1

	// Estimates of memory, without strings.
	transactionalIDOverhead = 336
	openOverhead            = 128
	participantOverhead     = 48 // with the spare capacity of the slice
)

// errRaced refuses a record that an earlier one has contradicted. A retry of its request sees the effect of that one.
const errRaced = command.ErrTransactionBusy

// storedTransaction is the replicated state of a transactional id, with its open or last transaction.
type storedTransaction struct {
	id       string
	owner    User
	producer txn.Producer
	// previous is the producer before the last raise of the epoch, if that instance may continue. It is cleared when a transaction begins.
	previous txn.Producer
	replaced int64 // the producer id before the current one, or -1; only older releases use it
	timeout  time.Duration
	used     time.Duration // the time of the last record

	phase    TransactionPhase
	commit   bool   // the decision on number. The phase does not tell it once the epoch has been raised again
	reused   bool   // another transaction has preceded number
	contents uint64 // see [Leader.Begin]
	number   txn.Number
	start    time.Duration
	// marked is the producer in the markers. It keeps the id that the participants know, even if the decision has replaced that.
	marked       txn.Producer
	participants []txn.Participant // sorted; nil unless the transaction is open

	older, newer *storedTransaction // see useList
	term         termState          // not replicated
}

func (t *storedTransaction) size() int {
	size := transactionalIDOverhead + len(t.id)
	if t.phase.Open() {
		size += openOverhead + len(t.participants)*participantOverhead
	}
	return size
}

func (t *storedTransaction) marker() txn.Marker {
	return txn.Marker{Producer: t.marked, Number: t.number, Commit: t.commit}
}

// missing returns the participants that an open transaction lacks, sorted and without duplicates.
func missing(have, want []txn.Participant) (absent []txn.Participant) {
	for _, p := range want {
		if _, found := slices.BinarySearchFunc(have, p, compareParticipants); !found {
			absent = append(absent, p)
		}
	}
	slices.SortFunc(absent, compareParticipants)
	return slices.Compact(absent)
}

// merge adds the result of missing to a sorted slice, in place.
func merge(have, added []txn.Participant) []txn.Participant {
	end := len(have)
	have = append(have, added...)
	for i, p := range slices.Backward(added) {
		at, _ := slices.BinarySearchFunc(have[:end], p, compareParticipants)
		copy(have[at+i+1:], have[at:end])
		have[at+i], end = p, at
	}
	return have
}

func compareParticipants(a, b txn.Participant) int {
	return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition),
		cmp.Compare(a.Created, b.Created))
}

// transactionTable is the replicated state of all transactional ids. An entry is changed only between unlink and link.
type transactionTable struct {
	byID     map[string]*storedTransaction
	byNumber map[txn.Number]*storedTransaction // by the number of their open or last transaction
	open     map[txn.Number]*storedTransaction
	byOwner  map[User]ownerIDs
	last     txn.Number // the highest that has begun
	size     usage

	tracked   bool  // a tracked record has been applied
	forgotten int64 // the highest producer id that such a record has deleted, plus one; 0 = none
}

func newTransactionTable() transactionTable {
	return transactionTable{byID: map[string]*storedTransaction{}, byNumber: map[txn.Number]*storedTransaction{},
		open: map[txn.Number]*storedTransaction{}, byOwner: map[User]ownerIDs{}}
}

// link adds an entry to the indexes by number and by owner, as its owner's newest, and charges its memory.
func (tt *transactionTable) link(t *storedTransaction) {
	if t.number != 0 {
		tt.byNumber[t.number] = t
	}
	if t.phase.Open() {
		tt.open[t.number] = t
	}
	ids := tt.byOwner[t.owner]
	ids[t.useClass()].push(t)
	tt.byOwner[t.owner] = ids
	tt.size.add(t.owner, t.size())
}

// unlink undoes link.
func (tt *transactionTable) unlink(t *storedTransaction) {
	delete(tt.byNumber, t.number)
	delete(tt.open, t.number)
	ids := tt.byOwner[t.owner]
	ids[t.useClass()].remove(t)
	if tt.byOwner[t.owner] = ids; ids.count() == 0 {
		delete(tt.byOwner, t.owner)
	}
	tt.size.add(t.owner, -t.size())
}

// apply applies a record of a transactional id, unless the id has changed since the leader checked the request.
func (tt *transactionTable) apply(r *logRecord) error {
	t := tt.bridgeHole(r)
	if !tt.accepts(t, r) {
		return errRaced
	}
	if t == nil {
		t = &storedTransaction{id: r.group, producer: txn.NoProducer, replaced: -1}
		tt.byID[t.id] = t
	} else {
		tt.unlink(t)
	}
	tt.tracked = tt.tracked || r.tracked
	switch r.kind {
	case recordInit:
		t.owner, t.timeout, t.phase = r.user, r.timeout, TransactionEmpty
		t.setProducer(r)
	case recordAdd:
		if t.phase != Ongoing {
			t.reused, t.contents = t.reused || r.tracked && t.number != 0, r.contents
			t.phase, t.number, t.start, t.previous, tt.last = Ongoing, r.number, r.time, txn.NoProducer, r.number
		}
		t.participants = merge(t.participants, missing(t.participants, r.participants))
	case recordDecide:
		t.decide(r)
	case recordComplete:
		t.phase, t.participants = t.phase.completed(), nil
	case recordForget:
		if delete(tt.byID, t.id); r.tracked {
			tt.forgotten = max(tt.forgotten, t.producer.ID+1)
		}
		return nil
	}
	t.used = r.time
	tt.link(t)
	return nil
}

// accepts repeats the leader's checks of a record. t is nil for an unknown id.
func (tt *transactionTable) accepts(t *storedTransaction, r *logRecord) bool {
	switch {
	case t == nil:
		return r.kind == recordInit && r.producer == txn.NoProducer
	case r.kind == recordForget:
		return !t.phase.Open() && t.used == r.time
	case r.kind == recordComplete:
		return t.phase.prepared() && t.number == r.number
	case r.producer != t.producer && (r.kind != recordAdd || !t.inDoubt()), t.phase.prepared():
		return false
	case r.kind == recordAdd:
		return (t.phase == Ongoing || r.number > tt.last) && len(t.participants)+len(missing(t.participants, r.participants)) <= MaxParticipants
	case r.kind == recordDecide && r.number != 0:
		return t.phase == Ongoing && t.number == r.number
	}
	return t.phase != Ongoing
}

func (t *storedTransaction) decide(r *logRecord) {
	if r.number == 0 {
		t.phase = CompleteAbort
	} else {
		if t.phase, t.commit, t.marked = PrepareAbort, r.commit, t.producer; r.commit {
			t.phase = PrepareCommit
		}
		if r.next != t.producer {
			t.marked.Epoch++
		}
	}
	t.setProducer(r)
}

func (t *storedTransaction) setProducer(r *logRecord) {
	if r.next.ID != t.producer.ID {
		t.replaced = t.producer.ID
	}
	t.producer, t.previous = r.next, r.previous
}
