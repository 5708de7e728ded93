package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// transactionFields are the fields of the records from recordInit on.
type transactionFields struct {
	producer       txn.Producer // the one that the leader saw
	next, previous txn.Producer // of recordInit and recordDecide: the id's new values
	timeout        time.Duration
	number         txn.Number
	commit         bool
	participants   []txn.Participant

	// tracked marks the longer form of recordAdd and recordForget, which ends with contents. Only that form changes the state that needs
	// trackedFormat.
	tracked  bool
	contents uint64 // of recordAdd; see [Leader.Begin]
}

// ofTransactionalID reports whether the group id of a record is a transactional id.
func (k recordKind) ofTransactionalID() bool { return k >= recordInit && k <= recordForget }

func (r *logRecord) appendTransactionFields(dst []byte) []byte {
	switch r.kind {
	case recordInit:
		return appendTime(appendProducers(dst, r.producer, r.next, r.previous), r.timeout)
	case recordAdd:
		dst = appendList(appendFlushFlag(appendNumber(appendProducers(dst, r.producer), r.number)), r.participants, appendParticipant)
	case recordDecide:
		return appendFlag(appendNumber(appendProducers(dst, r.producer, r.next, r.previous), r.number), r.commit)
	case recordComplete:
		return appendNumber(dst, r.number)
	case recordPendingOffsets:
		return appendList(appendNumber(appendProducers(dst, r.producer), r.number), r.offsets, appendOffset)
	case recordEndOffsets:
		return appendFlag(appendNumber(dst, r.number), r.commit)
	}
	if r.tracked {
		dst = le.AppendUint64(dst, r.contents)
	}
	return dst
}

func (d *decoder) transactionFields(r *logRecord) {
	switch r.kind {
	case recordInit:
		r.producer, r.next, r.previous, r.timeout = d.producer(), d.producer(), d.producer(), d.time()
	case recordAdd:
		r.producer, r.number = d.producer(), d.number()
		d.skipFlushFlag()
		r.participants = decodeList(d, d.participant)
	case recordDecide:
		r.producer, r.next, r.previous, r.number, r.commit = d.producer(), d.producer(), d.producer(), d.number(), d.Flag()
	case recordComplete:
		r.number = d.number()
	case recordPendingOffsets:
		r.producer, r.number, r.offsets = d.producer(), d.number(), decodeList(d, d.offset)
	case recordEndOffsets:
		r.number, r.commit = d.number(), d.Flag()
	}
	if r.tracked {
		r.contents = d.U64()
	}
}

// append encodes the table for a checkpoint. The ids of each useList keep their order.
func (tt *transactionTable) append(dst []byte) []byte {
	if dst = appendNumber(dst, tt.last); tt.tracked {
		dst = le.AppendUint64(dst, uint64(tt.forgotten))
	}
	dst = le.AppendUint32(dst, uint32(len(tt.byID)))
	byID := func(a, b User) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.CreatedAt, b.CreatedAt)) }
	for _, owner := range slices.SortedFunc(maps.Keys(tt.byOwner), byID) {
		for t := range tt.byOwner[owner].all {
			dst = appendTime(appendUser(appendBytes(dst, t.id), t.owner), t.used)
			dst = appendTime(le.AppendUint64(appendProducers(dst, t.producer, t.previous, t.marked), uint64(t.replaced)), t.timeout)
			dst = appendFlushFlag(appendFlag(append(dst, byte(t.phase)), t.commit))
			dst = appendList(appendTime(appendNumber(dst, t.number), t.start), t.participants, appendParticipant)
			if tt.tracked {
				dst = le.AppendUint64(appendFlag(dst, t.reused), t.contents)
			}
		}
	}
	return dst
}

// transactionTable decodes the result of [transactionTable.append] into an empty table.
func (d *decoder) transactionTable(tt *transactionTable) {
	if tt.last = d.number(); tt.tracked {
		tt.forgotten = int64(d.U64())
	}
	for n := d.U32(); n > 0 && d.OK(); n-- {
		t := &storedTransaction{id: d.string(), owner: d.user(), used: d.time(), producer: d.producer(), previous: d.producer(),
			marked: d.producer(), replaced: int64(d.U64()), timeout: d.time(), phase: TransactionPhase(d.U8()), commit: d.Flag()}
		d.skipFlushFlag()
		t.number, t.start, t.participants = d.number(), d.time(), decodeList(d, d.participant)
		if tt.tracked {
			t.reused, t.contents = d.Flag(), d.U64()
		}
		switch {
		case tt.byID[t.id] != nil, tt.byNumber[t.number] != nil, t.number > tt.last:
			d.Failf("transactional id %q or its number is out of place", t.id)
		case t.phase > CompleteAbort, t.phase.Open() && t.number == 0, !t.phase.Open() && t.participants != nil,
			!slices.Equal(missing(nil, t.participants), t.participants):
			d.Failf("transactional id %q has an invalid state", t.id)
		default:
			tt.byID[t.id] = t
			tt.link(t)
		}
	}
}

// appendFlushFlag sets the flag without which a leader of release 0.7.0 would not have a transaction's records flushed.
func appendFlushFlag(dst []byte) []byte { return appendFlag(dst, true) }

func (d *decoder) skipFlushFlag() { d.Flag() }

func appendProducers(dst []byte, producers ...txn.Producer) []byte {
	for _, p := range producers {
		dst = le.AppendUint16(le.AppendUint64(dst, uint64(p.ID)), uint16(p.Epoch))
	}
	return dst
}

func appendNumber(dst []byte, n txn.Number) []byte { return le.AppendUint64(dst, uint64(n)) }

func appendParticipant(dst []byte, p txn.Participant) []byte {
	return appendKey(dst, Key{Partition{p.Stream, p.Topic, p.Partition}, p.Created})
}

func (d *decoder) producer() txn.Producer {
	return txn.Producer{ID: int64(d.U64()), Epoch: int16(d.U16())}
}
func (d *decoder) number() txn.Number { return txn.Number(d.U64()) }
func (d *decoder) participant() txn.Participant {
	return txn.Participant{Stream: d.U32(), Topic: d.U32(), Partition: d.U32(), Created: d.U64()}
}
