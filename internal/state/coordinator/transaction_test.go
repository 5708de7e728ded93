package coordinator

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

func TestTransactionRunsThroughItsPhases(t *testing.T) {
	r := newRig(t)
	p, first := r.begin()
	group := txn.GroupCoordinator(3)
	wantEqual(r, must(r, r.startAdd(p, partitionB, group, partitionA, partitionB)), first)
	r.wantTransaction("Ongoing 1/0 3")
	wantEqual(r, r.outcome(first), txn.Undecided)

	end := r.startEnd(p, commitV2)
	r.want(end.err, errWaiting)
	wantEqual(r, len(r.leader.Markers()), 0)
	p = must(r, end)
	r.wantTransaction("PrepareCommit 1/1 3")
	next := r.startAdd(p, partitionB)
	r.want(failure(r, next), errWaiting)
	want := []DueMarkers{{txn.Marker{Producer: p, Number: first, Commit: true}, []txn.Participant{group, partitionA, partitionB}}}
	wantEqual(r, r.outcome(first), txn.Committed)
	if got := r.deliverMarkers(); !reflect.DeepEqual(got, want) {
		t.Fatalf("markers %+v, want %+v", got, want)
	}
	wantEqual(r, must(r, next) > first, true)
	wantEqual(r, r.outcome(first), txn.Forgotten)
	r.failover()
	r.wantTransaction("Ongoing 1/1 1")
}

const (
	errFenced   = command.ErrProducerFenced
	errMismatch = command.ErrProducerMismatch
	errState    = command.ErrTransactionState
	errBusy     = command.ErrTransactionBusy
)

func TestEndTransactionInEachState(t *testing.T) {
	end := func(e ending) func(*rig, txn.Producer) {
		return func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionA)); must(r, r.startEnd(p, e)) }
	}
	timeOut := func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionA)); r.pass(transactionTimeout) }
	operator := func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionA)); r.want(r.abort(alice), nil) }
	// The results of commit and abort in version 1, and then in version 2: Kafka's error code, or the epoch of the reply.
	for _, c := range []struct {
		name  string
		reach func(*rig, txn.Producer)
		epoch int16
		want  string
	}{
		{"nothing begun", func(*rig, txn.Producer) {}, 0, "48 48 48 e1"},
		{"ongoing", func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionA)) }, 0, "e0 e0 e1 e1"},
		{"ongoing, later epoch", func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionA)) }, 1, "90 90 90 90"},
		{"committed in version 1", end(commitV1), 0, "e0 48 48 e1"},
		{"aborted in version 1", end(abortV1), 0, "48 e0 48 e1"},
		{"committed in version 2, previous epoch", end(commitV2), 0, "e0 90 e1 48"},
		{"aborted in version 2, previous epoch", end(abortV2), 0, "90 90 90 e1"},
		{"committed in version 2, current epoch", end(commitV2), 1, "e1 48 48 e2"},
		{"aborted in version 2, current epoch", end(abortV2), 1, "48 e1 48 e2"},
		{"aborted with nothing begun", func(r *rig, p txn.Producer) { must(r, r.startEnd(p, abortV2)) }, 0, "90 90 90 e1"},
		{"timed out", timeOut, 0, "90 90 90 e1"},
		{"aborted by an operator", operator, 0, "90 90 90 90"},
		{"initialized with its epoch", func(r *rig, p txn.Producer) { must(r, r.startInit(p)) }, 0, "90 90 90 90"},
		{"replaced by a new instance", func(r *rig, _ txn.Producer) { must(r, r.startInit(txn.NoProducer)) }, 0, "90 90 90 90"},
		{"next transaction has begun", func(r *rig, p txn.Producer) {
			end(commitV2)(r, p)
			r.deliverMarkers()
			must(r, r.startAdd(producer(1, 1), partitionA))
		}, 0, "90 90 90 90"},
	} {
		// The answers are the same before and after the markers, and from another leader.
		for when, prepare := range map[string]func(*rig){
			"prepared": func(*rig) {}, "complete": func(r *rig) { r.deliverMarkers() }, "after a failover": (*rig).failover,
		} {
			t.Run(c.name+"/"+when, func(t *testing.T) {
				var got []string
				for _, e := range []ending{commitV1, abortV1, commitV2, abortV2} {
					r := newRig(t)
					c.reach(r, must(r, r.startInit(txn.NoProducer)))
					prepare(r)
					result := r.startEnd(producer(1, c.epoch), e)
					r.deliverMarkers()
					codes := map[error]string{nil: fmt.Sprint("e", result.value.Epoch), errState: "48", errFenced: "90"}
					got = append(got, codes[result.err])
				}
				if strings.Join(got, " ") != c.want {
					t.Errorf("got %q, want %s", got, c.want)
				}
			})
		}
	}
}

func (r *rig) abort(who Caller) error {
	return r.write(func(l *Leader, done func(error)) { l.AbortTransaction(who, "t", 0, done) })
}

func TestRaisingTheEpochKeepsTheLastOutcome(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	p = must(r, r.startEnd(p, commitV2))
	r.deliverMarkers()
	must(r, r.startEnd(p, abortV2))
	r.want(failure(r, r.startEnd(p, commitV2)), errFenced)
	wantEqual(r, len(r.deliverMarkers()), 0)
	must(r, r.startInit(txn.NoProducer))
	r.failover()
	wantEqual(r, r.outcome(n), txn.Committed)
}

func TestUnknownAndInvalidIDs(t *testing.T) {
	r := newRig(t)
	r.want(r.startAdd(producer(1, 0), partitionA).err, errMismatch)
	r.want(r.startEnd(producer(1, 0), commitV1).err, errMismatch)
	r.want(r.abort(alice), errMismatch)
	r.begin()
	r.want(r.startAdd(txn.NoProducer, partitionA).err, errMismatch)
	r.want(r.startEnd(txn.NoProducer, abortV2).err, errMismatch)
	r.want(r.startAdd(producer(1, 1), partitionA).err, errFenced)
	for _, id := range []string{"", strings.Repeat("x", 1025), "\xff"} {
		r.want(r.initID(alice, id), ErrInvalidTransactionalID)
	}
	r.want(r.initID(alice, strings.Repeat("x", 1024)), nil)
}

func (r *rig) initID(who Caller, id string) error {
	return r.write(func(l *Leader, done func(error)) {
		l.InitProducer(who, InitRequest{id, transactionTimeout, txn.NoProducer, r.fresh()}, func(_ txn.Producer, err error) { done(err) })
	})
}

func TestNewInstanceAbortsAndFencesItsPredecessor(t *testing.T) {
	r := newRig(t)
	old, n := r.begin()
	wantEqual(r, old, producer(1, 0))
	init := r.startInit(txn.NoProducer)
	r.want(failure(r, init), errWaiting)
	r.want(r.startAdd(old, partitionB).err, errFenced)
	r.want(r.startInit(old).err, errFenced)
	wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: producer(1, 1), Number: n})
	wantEqual(r, must(r, init), producer(1, 2))
	r.wantTransaction("Empty 1/2 0")
}

func TestNewInstanceWaitsForACommit(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	must(r, r.startEnd(p, commitV1))
	init := r.startInit(txn.NoProducer)
	r.want(failure(r, init), errWaiting)
	wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: p, Number: n, Commit: true})
	wantEqual(r, must(r, init), producer(1, 1))
}

func TestFirstNewInstanceOfATermGetsANewProducerID(t *testing.T) {
	r := newRig(t)
	old, n := r.begin()
	r.failover()
	init := r.startInit(txn.NoProducer)
	r.settle()
	wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: producer(1, 1), Number: n})
	wantEqual(r, must(r, init), producer(2, 1))
	wantEqual(r, must(r, r.startInit(txn.NoProducer)), producer(2, 2))
	r.failover()
	r.want(r.startAdd(old, partitionA).err, errFenced)
	r.want(r.startEnd(old, commitV1).err, errFenced)
	wantEqual(r, must(r, r.startInit(producer(2, 2))), producer(2, 3))
	wantEqual(r, must(r, r.startInit(txn.NoProducer)), producer(5, 1))

	r.want(errors.Join(r.leader.Lead(2, false), r.leader.Lead(3, true)), nil) // the same node again
	wantEqual(r, must(r, r.startInit(txn.NoProducer)), producer(6, 1))
}

func TestEveryEarlierProducerIsFenced(t *testing.T) {
	r := newRig(t)
	var earlier []txn.Producer
	for _, lastID := range []int{500, 100, 900, 300} { // each node has its own block of producer ids
		r.ids = lastID
		p, _ := r.begin()
		for _, old := range earlier {
			r.want(r.startAdd(old, partitionA).err, errFenced)
			r.want(r.startInit(old).err, errFenced)
			for _, e := range []ending{commitV1, abortV1, commitV2, abortV2} {
				r.want(r.startEnd(old, e).err, errFenced)
			}
		}
		must(r, r.startEnd(p, commitV1))
		r.deliverMarkers()
		r.failover()
		earlier = append(earlier, p)
	}
}

func TestProducerRecoversWithItsEpoch(t *testing.T) {
	r := newRig(t)
	forgotten := producer(90, 7)
	p := must(r, r.startInit(forgotten))
	wantEqual(r, p, producer(1, 0))
	wantEqual(r, must(r, r.startInit(forgotten)), p)

	must(r, r.startAdd(p, partitionA))
	r.want(r.startInit(forgotten).err, errFenced)
	init := r.startInit(p)
	r.want(failure(r, init), errWaiting)
	r.deliverMarkers()
	wantEqual(r, must(r, init), producer(1, 1))
	wantEqual(r, must(r, r.startInit(p)), producer(1, 1))
	wantEqual(r, must(r, r.startInit(producer(1, 1))), producer(1, 2))
	r.want(r.startInit(p).err, errFenced)
	r.want(r.startInit(producer(1, 3)).err, errFenced)

	retry, done := await[txn.Producer](t)
	r.do(func(l *Leader) { l.InitProducer(alice, InitRequest{"t", time.Second, producer(1, 1), r.fresh()}, done) })
	wantEqual(r, must(r, retry), producer(1, 2))
	wantEqual(r, r.leader.state.transactions.byID["t"].timeout, time.Second)
}

func TestLastEpoch(t *testing.T) {
	last, exhausted := producer(1, 32766), producer(1, 32767)
	reach := func(t *testing.T) (*rig, txn.Number) {
		r := newRig(t)
		must(r, r.startInit(txn.NoProducer))
		for _, m := range []*Machine{r.leader, r.follower} {
			m.state.transactions.byID["t"].producer.Epoch = 32765
		}
		wantEqual(r, must(r, r.startEnd(producer(1, 32765), abortV2)), last)
		return r, must(r, r.startAdd(last, partitionA))
	}
	t.Run("commit in version 2", func(t *testing.T) {
		r, n := reach(t)
		wantEqual(r, must(r, r.startEnd(last, commitV2)), producer(2, 1))
		r.failover()
		wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: exhausted, Number: n, Commit: true})
		wantEqual(r, must(r, r.startEnd(last, commitV2)), producer(2, 1))
		must(r, r.startEnd(last, commitV1))
		wantEqual(r, must(r, r.startInit(last)), producer(2, 1))
		must(r, r.startAdd(producer(2, 1), partitionA))
		r.want(r.startEnd(last, commitV2).err, errFenced)
	})
	t.Run("commit in version 1", func(t *testing.T) {
		r, _ := reach(t)
		wantEqual(r, must(r, r.startEnd(last, commitV1)), last)
		r.deliverMarkers()
		wantEqual(r, must(r, r.startInit(last)), producer(2, 1))
		wantEqual(r, must(r, r.startInit(last)), producer(2, 1))
	})
	for name, resume := range map[string]func(*rig) *reply[txn.Producer]{
		"new instance":       func(r *rig) *reply[txn.Producer] { return r.startInit(txn.NoProducer) },
		"same instance":      func(r *rig) *reply[txn.Producer] { return r.startInit(last) },
		"timeout, then init": func(r *rig) *reply[txn.Producer] { r.pass(transactionTimeout); return r.startInit(last) },
		"timeout, then end":  func(r *rig) *reply[txn.Producer] { r.pass(transactionTimeout); return r.startEnd(last, abortV2) },
	} {
		t.Run(name, func(t *testing.T) {
			r, n := reach(t)
			result := resume(r)
			r.settle()
			r.want(r.startAdd(exhausted, partitionA).err, errFenced)
			r.want(r.startEnd(exhausted, abortV2).err, errFenced)
			wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: exhausted, Number: n})
			wantEqual(r, must(r, result), producer(2, 1))
			must(r, r.startAdd(result.value, partitionA))
			r.want(r.startAdd(last, partitionA).err, errFenced)
		})
	}
}

func TestGrantVerifiesOrAdds(t *testing.T) {
	r := newRig(t)
	p := must(r, r.startInit(txn.NoProducer))
	verify := func(participants ...txn.Participant) *reply[txn.Number] {
		return r.startGrant(txn.GrantRequest{Producer: p, Participants: participants})
	}
	r.want(verify(partitionA).err, command.ErrNotInTransaction)
	r.want(r.startAdd(p).err, command.ErrNotInTransaction)
	add, early := r.startAdd(p, partitionA), verify(partitionA)
	wantEqual(r, must(r, early), must(r, add))

	r.want(errors.Join(verify(partitionA).err, r.startAdd(p, partitionA).err), nil)
	wantEqual(r, len(r.leader.Writes()), 0)
	recreated := partitionA
	recreated.Created++
	r.want(verify(partitionA, partitionB).err, command.ErrNotInTransaction)
	r.want(verify(recreated).err, command.ErrNotInTransaction)

	end, late := r.startEnd(p, commitV1), verify(partitionA)
	must(r, end)
	r.deliverMarkers()
	r.want(late.err, command.ErrNotInTransaction)
}

func TestOnlyOneRequestBegins(t *testing.T) {
	r := newRig(t)
	p := must(r, r.startInit(txn.NoProducer))
	begin := func() *reply[txn.Number] {
		result, done := await[txn.Number](t)
		r.do(func(l *Leader) {
			l.Begin(alice, txn.GrantRequest{ID: "t", Producer: p, Participants: []txn.Participant{partitionA}}, 0, done)
		})
		return result
	}
	first, second := begin(), begin()
	must(r, first)
	r.want(second.err, errState)
	r.want(begin().err, errState)

	p = must(r, r.startEnd(p, commitV2))
	first = begin()
	r.want(first.err, errWaiting)
	r.do(func(l *Leader) { l.MarkersApplied(l.state.transactions.last) })
	unknown := r.loseOutcomes()
	r.want(first.err, ErrUnavailable)
	second = begin()
	r.applyEntries(unknown)
	r.want(failure(r, second), errState)
}

func TestParticipantsAreLimited(t *testing.T) {
	r := newRig(t)
	p := must(r, r.startInit(txn.NoProducer))
	all := make([]txn.Participant, MaxParticipants+1)
	for i := range all {
		all[i] = txn.Participant{Partition: uint32(i * 7919 % len(all)), Created: 1}
	}
	r.want(r.startAdd(p, all...).err, command.ErrTooManyParticipants)
	first, second := r.startAdd(p, all[:20000]...), r.startAdd(p, all[20000:]...)
	must(r, first)
	r.want(second.err, errBusy) // each fits alone
	r.want(r.startAdd(p, all[20000:]...).err, command.ErrTooManyParticipants)
	must(r, r.startAdd(p, all[:MaxParticipants]...))
	r.failover()
	must(r, r.startGrant(txn.GrantRequest{Producer: p, Participants: all[:MaxParticipants]}))
	r.wantTransaction("Ongoing 1/0 32768")
}

// A follower of release 0.7.0 flushes a record only if its kind asks for that.
func TestRecordsAskForAFlush(t *testing.T) {
	r := newRig(t)
	wantFlush := func() {
		t.Helper()
		outbox := r.leader.leader.outbox
		wantEqual(r, record.KindOf(outbox[len(outbox)-1].data), record.KindCoordinatorFlushed)
		r.settle()
	}
	first := r.startInit(txn.NoProducer)
	wantFlush()
	p := must(r, first)
	r.startAdd(p, partitionA)
	wantFlush()
	r.startEnd(p, commitV1)
	wantFlush()
	marker := r.deliverMarkers()[0].Marker
	r.do(func(l *Leader) {
		l.CommitPending(alice, l.BeginGrant(), PendingCommit{from("", -1), p, 99, []Offset{offset(0, 1)}}, func(error) {})
	})
	wantFlush()
	r.do(func(l *Leader) { l.EndOffsets(marker, func(bool, error) {}) })
	wantFlush()
	wantEqual(r, record.KindOf(HoleEntry()), record.KindCoordinatorFlushed)
}

func TestTransactionalIDBelongsToItsFirstUser(t *testing.T) {
	r := newRig(t)
	stranger, manager, deleted := Caller{User: User{1, 200}}, Caller{User: User{3, 100}, Manager: true}, nobody
	r.leader.cfg.UserExists = func(u User) bool { return u != deleted }
	p, _ := r.begin()
	wantVisible := func(who Caller, want int) {
		t.Helper()
		r.do(func(l *Leader) { wantEqual(r, len(l.ListTransactions(who)), want) })
	}
	r.want(r.initID(stranger, "t"), wire.ErrUnauthorized)
	r.want(r.abort(stranger), wire.ErrUnauthorized)
	r.do(func(l *Leader) {
		_, err := l.DescribeTransaction(stranger, "t")
		r.want(err, wire.ErrUnauthorized)
		l.Grant(stranger, txn.GrantRequest{ID: "t", Producer: p}, func(_ txn.Number, got error) { err = got })
		r.want(err, wire.ErrUnauthorized)
		l.EndTransaction(stranger, EndRequest{ID: "t", Producer: p}, func(_ txn.Producer, got error) { err = got })
		r.want(err, wire.ErrUnauthorized)
	})
	wantEqual(r, len(r.leader.Writes()), 0)
	wantVisible(stranger, 0)
	wantVisible(manager, 1)
	r.want(r.abort(manager), nil)
	r.want(r.abort(manager), nil)
	r.deliverMarkers()
	r.want(r.abort(manager), errState)
	r.want(r.initID(manager, "t"), nil)
	wantVisible(alice, 1)

	deleted = alice.User
	r.want(r.initID(stranger, "t"), nil)
	r.want(r.initID(Caller{User: User{4, 100}}, "t"), wire.ErrUnauthorized)
	r.failover()
	wantEqual(r, r.leader.state.transactions.size.byOwner[alice.User], 0)
}

func TestOperatorCannotAbortACommit(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	r.startEnd(p, commitV1)
	r.want(r.abort(alice), errState)
	wantEqual(r, r.outcome(n), txn.Committed)
}

func TestListingAndStatistics(t *testing.T) {
	r := newRig(t)
	r.leader.cfg.Index = 11
	wantEqual(r, r.leader.HasTransactions(), false)
	p, n := r.begin()
	start := r.now
	wantEqual(r, n.Coordinator(), 11)
	r.pass(time.Second)
	must(r, r.startAdd(p, partitionB))
	r.want(r.initID(alice, "a"), nil)
	r.do(func(l *Leader) {
		want := []Transaction{
			{ID: "a", Owner: alice.User, Producer: producer(2, 0), Timeout: time.Minute, LastUse: r.now},
			{"t", alice.User, p, Ongoing, time.Minute, n, start, r.now, []txn.Participant{partitionA, partitionB}},
		}
		if got := l.ListTransactions(alice); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
	must(r, r.startEnd(p, commitV1))
	wantEqual(r, r.leader.TransactionStats(), TransactionStats{IDs: 2, Open: 1, PendingMarkers: 2, OldestStart: start, Committed: 1})
	r.deliverMarkers()
	must(r, r.startAdd(p, partitionA))
	must(r, r.startEnd(p, abortV1))
	r.deliverMarkers()
	must(r, r.startAdd(p, partitionA))
	r.pass(transactionTimeout)
	r.deliverMarkers()
	wantEqual(r, r.leader.TransactionStats(), TransactionStats{IDs: 2, Committed: 1, Aborted: 1, TimedOut: 1})
	wantEqual(r, r.follower.TransactionStats(), TransactionStats{})
	wantEqual(r, r.follower.HasTransactions(), true)
}

func TestCodesOfErrors(t *testing.T) {
	for err, want := range map[error]wire.ErrorCode{
		nil: 0, errFenced: errFenced, wire.ErrUnauthorized: wire.ErrUnauthorized, ErrInvalidTransactionalID: wire.ErrInvalidCommand,
		ErrNotCoordinator: 58, ErrUnavailable: 57,
	} {
		if got := Code(err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
}
