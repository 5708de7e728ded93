package coordinator

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
)

func (r *rig) tick() (running bool) {
	r.do(func(l *Leader) { running = l.Tick() })
	return running
}

func (r *rig) startAwait() *reply[bool] {
	result, done := await[bool](r.t)
	r.do(func(l *Leader) { l.AwaitCompletion("t", func(err error) { done(true, err) }) })
	return result
}

func TestHeldRequestsAreReleased(t *testing.T) {
	for name, c := range map[string]struct {
		release func(*rig)
		want    error
	}{
		"after a second": {func(r *rig) { r.pass(time.Nanosecond) }, errBusy},
		"with the term":  {func(r *rig) { r.want(r.leader.Lead(1, false), nil) }, ErrNotCoordinator},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			p, _ := r.begin()
			p = must(r, r.startEnd(p, commitV2))
			add, end, init, completion := r.startAdd(p, partitionA), r.startEnd(p, abortV2), r.startInit(txn.NoProducer), r.startAwait()
			wantAll := func(want error) {
				t.Helper()
				wantEqual(r, [...]error{add.err, end.err, init.err, completion.err}, [...]error{want, want, want, want})
			}
			r.pass(MaxHold - time.Nanosecond)
			wantAll(errWaiting)
			wantEqual(r, r.tick(), true)
			c.release(r)
			wantAll(c.want)
		})
	}
}

func TestNextTransactionDoesNotWaitForTheCompletionRecord(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	r.want(r.startAwait().err, nil)
	must(r, r.startEnd(p, commitV1))
	add, completion := r.startAdd(p, partitionB), r.startAwait()
	r.do(func(l *Leader) { l.MarkersApplied(n); l.MarkersApplied(n) })
	r.want(completion.err, nil)
	wantEqual(r, len(r.leader.leader.outbox), 2)
	r.replicate()
	r.want(add.err, nil)
	r.do(func(l *Leader) { l.MarkersApplied(n); l.MarkersApplied(add.value) })
	r.settle()
	r.wantTransaction("Ongoing 1/0 1")
}

func TestFailedCompletionIsRepeated(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	must(r, r.startEnd(p, commitV1))
	r.do(func(l *Leader) { l.MarkersApplied(n) })
	add := r.startAdd(p, partitionB)
	writes := r.leader.Writes()
	writes[0].Fail(replica.ErrNotAdmitted)
	r.leader.leader.outbox = writes[1:]
	r.want(failure(r, add), errBusy)
	r.tick()
	r.leader.Writes()[0].Fail(replica.ErrNotAdmitted)
	must(r, r.startAdd(p, partitionB))
}

func TestCompletionWaitsForTheNextRecordOrTick(t *testing.T) {
	for name, trigger := range map[string]func(*rig, txn.Producer){
		"tick":             func(r *rig, _ txn.Producer) { r.tick() },
		"next transaction": func(r *rig, p txn.Producer) { must(r, r.startAdd(p, partitionB)) },
		"new instance":     func(r *rig, _ txn.Producer) { must(r, r.startInit(txn.NoProducer)) },
		"empty abort":      func(r *rig, p txn.Producer) { must(r, r.startEnd(p, abortV2)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			p, n := r.begin()
			must(r, r.startEnd(p, commitV1))
			r.do(func(l *Leader) { l.MarkersApplied(n) })
			wantEqual(r, len(r.leader.leader.outbox), 0)
			r.wantTransaction("CompleteCommit 1/0 0")
			trigger(r, p)
			r.settle()
			wantEqual(r, r.follower.state.transactions.open[n], nil)
		})
	}
}

func TestFailedRecordFailsItsHeldRequests(t *testing.T) {
	r := newRig(t)
	r.begin()
	init := r.startInit(txn.NoProducer)
	r.leader.Writes()[0].Fail(replica.ErrNotAdmitted)
	r.want(init.err, ErrUnavailable)
	wantEqual(r, len(r.leader.Writes()), 0)
}

func TestHeldRequestsAreLimited(t *testing.T) {
	r := newRig(t)
	p, _ := r.begin()
	must(r, r.startEnd(p, commitV1))
	for range maxHeldBytes / holdOverhead {
		r.want(r.startAwait().err, errWaiting)
	}
	r.want(r.startAwait().err, errBusy)
	r.pass(MaxHold)
	r.want(r.startAwait().err, errWaiting)
}

func TestFirstDecisionWins(t *testing.T) {
	for _, lost := range []bool{false, true} { // whether the leader has lost track of the first record
		r := newRig(t)
		p, n := r.begin()
		commit := r.startEnd(p, commitV1)
		if lost {
			entries := r.loseOutcomes()
			r.want(commit.err, ErrUnavailable)
			abort := r.startEnd(p, abortV1)
			r.applyEntries(entries)
			r.want(failure(r, abort), errBusy)
		}
		abort, retry := r.startEnd(p, abortV1), r.startEnd(p, commitV1)
		r.pass(MaxHold / 2)
		r.want(abort.err, errState)
		r.want(retry.err, nil)
		due := r.deliverMarkers()
		wantEqual(r, len(due), 1)
		wantEqual(r, due[0].Marker, txn.Marker{Producer: p, Number: n, Commit: true})
	}
}

func TestDecisionCoversAnAdditionInFlight(t *testing.T) {
	r := newRig(t)
	p := must(r, r.startInit(txn.NoProducer))
	a, b, abort := r.startAdd(p, partitionA), r.startAdd(p, partitionB), r.startEnd(p, abortV1)
	wantEqual(r, len(r.leader.leader.outbox), 2)
	wantEqual(r, must(r, a), must(r, b))
	r.want(abort.err, nil)
	wantEqual(r, len(r.deliverMarkers()[0].Participants), 2)
}

func TestRacingInstancesGetDifferentEpochs(t *testing.T) {
	r := newRig(t)
	first, second := r.startInit(txn.NoProducer), r.startInit(txn.NoProducer)
	wantEqual(r, must(r, first), producer(1, 0))
	wantEqual(r, must(r, second), producer(1, 1))
}

func TestIdleCoordinatorNeedsNoTicks(t *testing.T) {
	r := newRig(t)
	notified := false
	r.leader.cfg.Notify = func() { notified = true }
	p := must(r, r.startInit(txn.NoProducer))
	wantEqual(r, r.tick(), false)
	r.startAdd(p, partitionA)
	wantEqual(r, r.tick(), false)
	notified = false
	r.settle()
	wantEqual(r, notified && r.tick(), true)
	r.startEnd(p, commitV1)
	notified = false
	r.settle()
	wantEqual(r, notified, true)
	r.deliverMarkers()
	wantEqual(r, r.tick(), false)
	r.failover()
	wantEqual(r, r.tick(), false)
	r.want(r.startAwait().err, nil)
}

func TestBacklogRefusesClientsBeforeMarkers(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	large := offset(0, 1)
	large.Metadata = string(make([]byte, maxMetadataBytes))
	for refused := false; !refused; {
		r.do(func(l *Leader) { l.Commit(alice, noMember, []Offset{large}, func(err error) { refused = err != nil }) })
	}
	r.want(r.startAdd(p, partitionB).err, ErrUnavailable)
	r.want(r.startInit(txn.NoProducer).err, ErrUnavailable)
	wantEqual(r, r.endOffsets(n, true), false)
	must(r, r.startAdd(p, partitionB))
}
