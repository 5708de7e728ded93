package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

// track collects the leader's notices.
func (r *rig) track() *[]Notice {
	notices := new([]Notice)
	r.leader.cfg.Report = func(n Notice) { *notices = append(*notices, n) }
	return notices
}

// useAlone initializes an id, and commits a number of transactions with it.
func (r *rig) useAlone(id string, transactions int) error {
	if err := r.initAlone(alice, id); err != nil {
		return err
	}
	t := r.leader.state.transactions.byID[id]
	for range transactions {
		r.want(r.addAlone(id, partitionA), nil)
		r.want(r.alone(func(l *Leader, done func(error)) {
			l.EndTransaction(alice, EndRequest{ID: id, Producer: t.producer, Commit: true}, func(_ txn.Producer, err error) { done(err) })
		}), nil)
		r.want(r.alone(func(l *Leader, done func(error)) { l.MarkersApplied(t.number); l.Tick(); done(nil) }), nil)
	}
	return nil
}

func TestFloodOfIDsDisplacesOnlyItsOwnKind(t *testing.T) {
	for _, c := range []struct {
		other, flood int // transactions per id
		evicted      string
	}{{2, 1, "job-00000"}, {0, 1, "job-00000"}, {2, 0, "job-00000"}, {1, 0, "job-00000"}, {1, 2, "billing-1"}, {2, 2, "billing-1"}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := newBudgetedRig(t, NewBudget(groupsAccount(128<<10)))
			notices := r.track()
			r.want(r.useAlone("billing-1", c.other), nil)
			r.want(r.leader.Restore(nil, r.leader.Checkpoint(nil), 0), nil)
			r.now += time.Hour
			for i := 0; r.useAlone(fmt.Sprintf("job-%05d", i), c.flood) == nil; i++ {
			}
			wantEqual(r, (*notices)[len(*notices)-1].Kind, IDRefused)
			r.now += time.Hour
			r.want(r.useAlone("job-later", c.flood), nil)
			first := slices.IndexFunc(*notices, func(n Notice) bool { return n.Kind == IDEvicted })
			wantEqual(r, (*notices)[first], Notice{IDEvicted, c.evicted, alice.User})
			wantEqual(r, r.has("billing-1"), c.evicted != "billing-1")
		})
	}
}

func TestCommitOfAForgottenIDIsFenced(t *testing.T) {
	r := newRig(t)
	r.track()
	p, _ := r.begin()
	must(r, r.startEnd(p, commitV1))
	r.deliverMarkers()
	r.pass(TransactionalIDRetention + time.Second)
	r.expireIDs()
	r.failover()
	r.want(r.startEnd(p, commitV1).err, errFenced)
	r.want(r.startAdd(p, partitionA).err, errMismatch)
	r.want(r.startEnd(producer(p.ID+1, 0), commitV1).err, errMismatch) // the log must have lost that one
}

func TestOtherContentsAreNoRepetition(t *testing.T) {
	r := newRig(t)
	p := must(r, r.startInit(txn.NoProducer))
	begun, done := await[txn.Number](t)
	r.do(func(l *Leader) {
		l.Begin(alice, txn.GrantRequest{ID: "t", Producer: p, Participants: []txn.Participant{partitionA}}, 7, done)
	})
	must(r, begun)
	must(r, r.startEnd(p, commitV2))
	wantEqual(r, r.leader.Checkpoint(nil)[0], trackedFormat)
	r.failover()
	for contents, want := range map[uint64]error{0: errState, 7: errState, 8: command.ErrOtherContents} {
		abort := EndRequest{ID: "t", Producer: p, RaiseEpoch: true, Whole: true, Contents: contents}
		r.want(r.write(func(l *Leader, done func(error)) {
			l.EndTransaction(alice, abort, func(_ txn.Producer, err error) { done(err) })
		}), want)
	}
}

func TestWholeTransactionIsNotFencedByItsTimeout(t *testing.T) {
	r := newRig(t)
	p, _ := r.begin()
	r.pass(transactionTimeout)
	result, done := await[txn.Producer](t)
	r.do(func(l *Leader) {
		l.EndTransaction(alice, EndRequest{ID: "t", Producer: p, Commit: true, RaiseEpoch: true, Whole: true}, done)
	})
	r.want(result.err, errState)
}

func TestDeletedIDCanChangeItsUser(t *testing.T) {
	r := newRig(t)
	notices := r.track()
	p, _ := r.begin()
	remove := func(who Caller) error {
		return r.write(func(l *Leader, done func(error)) { l.DeleteTransactionalID(who, "t", p, done) })
	}
	stranger, manager := Caller{User: User{8, 1}}, Caller{User: User{9, 1}, Manager: true}
	r.want(r.initID(stranger, "t"), wire.ErrUnauthorized)
	wantEqual(r, slices.Equal(*notices, []Notice{{IDForeign, "t", alice.User}}), true)
	r.want(remove(alice), errState)
	must(r, r.startEnd(p, commitV1))
	r.want(remove(alice), errState)
	r.deliverMarkers()
	r.want(remove(stranger), wire.ErrUnauthorized)
	r.want(remove(Caller{User: stranger.User, Decide: func(acl.Operation, acl.Resource) Verdict { return Allowed }}), wire.ErrUnauthorized)
	r.want(remove(Caller{User: alice.User, Decide: func(acl.Operation, acl.Resource) Verdict { return Denied }}), wire.ErrUnauthorized)
	r.want(remove(manager), nil)
	r.want(remove(manager), nil)
	r.want(r.initID(stranger, "t"), nil)
	r.want(remove(manager), errFenced)
}

func TestDeletionWaitsForTheCompletion(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	must(r, r.startEnd(p, commitV1))
	r.do(func(l *Leader) { l.MarkersApplied(n) })
	result, done := await[struct{}](t)
	r.do(func(l *Leader) { l.DeleteTransactionalID(alice, "t", p, func(err error) { done(struct{}{}, err) }) })
	r.want(failure(r, result), errWaiting)
	r.tick()
	must(r, result)
	wantEqual(r, r.follower.HasTransactions(), false)
}
