package coordinator

import (
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const transactionTimeout = time.Minute

var (
	partitionA = txn.Participant{Stream: 1, Topic: 1, Partition: 0, Created: 5}
	partitionB = txn.Participant{Stream: 1, Topic: 1, Partition: 1, Created: 5}
)

func producer(id int64, epoch int16) txn.Producer { return txn.Producer{ID: id, Epoch: epoch} }

// fresh returns the producer ids 1, 2 and so on.
func (r *rig) fresh() int64 {
	r.ids++
	return int64(r.ids)
}

// settle replicates until the leader has nothing more to write.
func (r *rig) settle() {
	r.t.Helper()
	for r.leader.leader != nil && len(r.leader.leader.outbox) > 0 {
		r.replicate()
	}
}

// deliverMarkers reports the due markers as applied, logs the completions, and returns the markers.
func (r *rig) deliverMarkers() []DueMarkers {
	r.t.Helper()
	r.do(func(*Leader) {})
	due := r.leader.Markers()
	for _, d := range due {
		r.do(func(l *Leader) { l.MarkersApplied(d.Marker.Number) })
	}
	if len(due) > 0 {
		r.tick()
	}
	r.settle()
	return due
}

// The start methods send a request for the transactional id t, and replicate nothing.

func (r *rig) startInit(current txn.Producer) *reply[txn.Producer] {
	result, done := await[txn.Producer](r.t)
	r.do(func(l *Leader) { l.InitProducer(alice, InitRequest{"t", transactionTimeout, current, r.fresh()}, done) })
	return result
}

func (r *rig) startGrant(request txn.GrantRequest) *reply[txn.Number] {
	result, done := await[txn.Number](r.t)
	request.ID = "t"
	r.do(func(l *Leader) { l.Grant(alice, request, done) })
	return result
}

func (r *rig) startAdd(p txn.Producer, participants ...txn.Participant) *reply[txn.Number] {
	return r.startGrant(txn.GrantRequest{Producer: p, Participants: participants, Add: true})
}

// ending is the kind of an EndTxn request.
type ending struct{ commit, raise bool }

var commitV1, abortV1, commitV2, abortV2 = ending{true, false}, ending{false, false}, ending{true, true}, ending{false, true}

func (r *rig) startEnd(p txn.Producer, e ending) *reply[txn.Producer] {
	result, done := await[txn.Producer](r.t)
	request := EndRequest{ID: "t", Producer: p, Commit: e.commit, RaiseEpoch: e.raise}
	if request.NeedsFresh() {
		request.Fresh = r.fresh()
	}
	r.do(func(l *Leader) { l.EndTransaction(alice, request, done) })
	return result
}

// must replicates, and returns the value of a reply that has to be a success by then.
func must[T any](r *rig, result *reply[T]) T {
	r.t.Helper()
	r.settle()
	r.want(result.err, nil)
	return result.value
}

// failure replicates, and returns the error of a reply.
func failure[T any](r *rig, result *reply[T]) error {
	r.t.Helper()
	r.settle()
	return result.err
}

func wantEqual[T comparable](r *rig, got, want T) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("got %+v, want %+v", got, want)
	}
}

// begin initializes the id t, and begins a transaction on partitionA.
func (r *rig) begin() (txn.Producer, txn.Number) {
	r.t.Helper()
	p := must(r, r.startInit(txn.NoProducer))
	return p, must(r, r.startAdd(p, partitionA))
}

func (r *rig) outcome(n txn.Number) (o txn.Outcome) {
	r.do(func(l *Leader) { o = l.Outcome(n) })
	return o
}

// wantTransaction compares the phase, the producer and the number of participants of the id t.
func (r *rig) wantTransaction(want string) {
	r.t.Helper()
	r.do(func(l *Leader) {
		r.t.Helper()
		d, err := l.DescribeTransaction(alice, "t")
		r.want(err, nil)
		wantEqual(r, fmt.Sprintf("%v %d/%d %d", d.Phase, d.Producer.ID, d.Producer.Epoch, len(d.Participants)), want)
	})
}

// loseOutcomes proposes the leader's records but fails their requests, and returns the entries, which may still commit.
func (r *rig) loseOutcomes() (entries []record.Entry) {
	for _, w := range r.leader.Writes() {
		entries = append(entries, record.Entry{Data: r.leader.Admit(w)})
		w.Fail(replica.ErrOutcomeUnknown)
	}
	return entries
}

func (r *rig) applyEntries(entries []record.Entry) {
	r.t.Helper()
	for _, e := range entries {
		r.want(errors.Join(r.leader.Apply(e, nil), r.follower.Apply(e, nil)), nil)
	}
}
