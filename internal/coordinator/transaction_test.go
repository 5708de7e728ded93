package coordinator

import (
	"reflect"
	"testing"

	"github.com/whippetmq/whippet/internal/txn"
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

	must(r, r.startEnd(p, abortV1))
	r.deliverMarkers()
	wantEqual(r, failure(r, r.startEnd(p, commitV1)) != nil, true)
	wantEqual(r, must(r, r.startEnd(p, abortV2)), producer(1, 2))
}
