package coordinator

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// fill creates groups with members until the user is refused even the smallest one.
func (r *rig) fill(who Caller) {
	subscription, groups := make([]byte, 1<<20), 0
	for size := len(subscription); size > 0; size /= 2 {
		for errors.Is(r.joinAs(who, fmt.Sprint(who.User.ID, "-", groups), subscription[:size]), errWaiting) {
			groups++
		}
	}
}

func TestSeveralUsersCannotFillACoordinator(t *testing.T) {
	r := newRig(t)
	for id := range uint32(5) {
		r.fill(Caller{User: User{10 + id, 1}})
	}
	r.want(r.joinAs(bob, "bob", make([]byte, 100<<10)), errWaiting)
}

func TestCoordinatorsShareTheNodesBudget(t *testing.T) {
	account := &memory.New(memory.Unlimited, 1, 0)[memory.Groups]
	account.Size = 4 << 20
	budget := NewBudget(account)
	var rigs []*rig
	for range 8 {
		r := newRig(t)
		r.leader.budget, rigs = budget, append(rigs, r)
		r.want(r.leader.Restore(nil, r.follower.Checkpoint(nil), 0), nil)
		r.fill(alice)
	}
	if used := account.Used(); used < account.Size/2-4096 || used > account.Size/2+4096 || account.Full() == 0 {
		t.Errorf("one user holds %d of %d bytes, after %d refusals", used, account.Size, account.Full())
	}
	last := rigs[len(rigs)-1]
	last.want(last.commitAs(bob, "bob", offset(0, 1)), nil)
	stored := int64(last.leader.state.size.total)
	last.want(last.leader.Restore(nil, last.follower.Checkpoint(nil), 0), nil)
	for _, r := range rigs {
		r.want(r.leader.Lead(1, false), nil)
	}
	if account.Used() != stored {
		t.Errorf("followers hold %d bytes, want the %d of the stored group", account.Used(), stored)
	}
	if last.leader.Close(); account.Used() != 0 {
		t.Errorf("%d bytes remain", account.Used())
	}
}

func TestIdleStateLeavesMemoryForMembers(t *testing.T) {
	account := groupsAccount(64 << 10)
	r := &consumerRig{newBudgetedRig(t, NewBudget(account)), &testCatalog{sizes: map[string]int32{"t": 4}}}
	r.attachCatalog()
	r.want(errors.Join(r.commit(outsider, offset(0, 1)), r.commitAs(alice, "classic", offset(0, 1))), nil)
	for _, who := range []Caller{alice, bob} {
		var err error
		for i := 0; err == nil; i++ {
			err = r.commitAs(who, fmt.Sprint(who.User.ID, "-abandoned-", i), offset(0, 1))
		}
		r.want(err, ErrOffsetsFull)
	}
	r.want(r.joinAs(alice, "classic", make([]byte, 1<<10)), errWaiting)
	r.pair("")

	free := int(account.Size - account.Used())
	r.want(r.joinAs(alice, "classic", make([]byte, free/2)), ErrGroupFull) // members leave half of the rest to other users
}

func TestRebalanceTimeoutIsCapped(t *testing.T) {
	r := newRig(t)
	forever := func(j *Join) {
		j.Member.SessionTimeout, j.Member.RebalanceTimeout = MaxSessionTimeout, math.MaxInt32*time.Millisecond
	}
	r.stabilize(forever, forever)
	waiting := r.join("m1", forever)
	const step = 10 * time.Minute
	for range maxRebalanceTimeout / step { // m2 stays alive, but never joins
		r.want(waiting.err, errWaiting)
		r.want(r.heartbeat(from("m2", 1)), ErrRebalancing)
		r.pass(step)
	}
	r.want(waiting.err, nil)
	r.wantGroup("CompletingRebalance 2 m1")
}

func TestOwnerNeedsThePermissionToPoll(t *testing.T) {
	r := stableRig(t)
	r.want(r.commit(from("m1", 1), topicOffset(0), topicOffset(1)), nil)
	owner := func(check func(Key) (bool, bool)) (err error) {
		r.do(func(l *Leader) { err = l.Heartbeat(Caller{User: alice.User, Check: check}, from("m1", 1)) })
		return err
	}
	r.want(owner(func(Key) (bool, bool) { return true, false }), ErrUnauthorized)
	r.want(owner(func(k Key) (bool, bool) { return true, k.Topic == 1 }), nil)
	r.want(owner(func(Key) (bool, bool) { return false, false }), nil) // the topics have been deleted
}

func TestLostRecordStopsTheMachine(t *testing.T) {
	var lost []uint64
	m := New(Config{Notify: func() {}, Lost: func(index uint64) { lost = append(lost, index) }})
	err := m.Apply(record.Entry{Index: 7, Data: record.AppendControl(nil, record.KindLost, make([]byte, 8))}, nil)
	if !errors.Is(err, ErrLostRecord) || len(lost) != 1 || lost[0] != 7 {
		t.Errorf("reported %v, error %v", lost, err)
	}
}
