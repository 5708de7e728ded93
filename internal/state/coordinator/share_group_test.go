package coordinator

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

func (r *consumerRig) shareBeat(who Caller, id string, epoch int32) (string, error) {
	h := ShareHeartbeat{Group: "g", MemberID: id, Epoch: epoch}
	if epoch == JoinEpoch {
		h.Topics = []string{"t"}
	}
	result, done := await[ConsumerReply](r.t)
	r.do(func(l *Leader) { l.ShareHeartbeat(who, h, done) })
	if r.settle(); !result.value.HasAssignment {
		return fmt.Sprint("epoch ", result.value.Epoch), result.err
	}
	return fmt.Sprintf("epoch %d, %d partitions", result.value.Epoch, len(result.value.Assignment)), result.err
}

func (r *consumerRig) wantShareBeat(id string, epoch int32, want string) {
	r.t.Helper()
	if got, err := r.shareBeat(alice, id, epoch); got != want || err != nil {
		r.t.Fatalf("%s has %q and error %v, want %q", id, got, err, want)
	}
}

func (r *consumerRig) wantShareError(who Caller, id string, epoch int32, want error) {
	r.t.Helper()
	_, err := r.shareBeat(who, id, epoch)
	r.want(err, want)
}

func (r *consumerRig) wantShareGroups(who Caller, want string) {
	r.t.Helper()
	got := ""
	r.do(func(l *Leader) {
		for _, d := range l.ListShare(who, []string{"g"}) {
			got += fmt.Sprintf("%s %v %d", d.Type(), d.Phase, len(d.Consumer.Members))
		}
	})
	if got != want {
		r.t.Fatalf("listed %q, want %q", got, want)
	}
}

func withQueue(who Caller, allowed bool) Caller {
	who.Queue = func(acl.Operation, string) (bool, bool) { return true, allowed }
	return who
}

func TestShareMembersOverlapAndSurviveFailover(t *testing.T) {
	r := newConsumerRig(t)
	r.wantShareError(alice, "a", 1, ErrUnknownMember)
	r.wantShareBeat("a", 0, "epoch 2, 4 partitions")
	r.wantShareBeat("b", 0, "epoch 3, 4 partitions")
	r.wantShareBeat("a", 2, "epoch 2")
	r.failover()
	r.wantShareBeat("a", 2, "epoch 2, 4 partitions")
	r.changeCatalog(func(c *testCatalog) { c.sizes["t"] = 6 })
	r.wantShareBeat("a", 2, "epoch 4, 6 partitions")
	r.wantShareBeat("a", 2, "epoch 4, 6 partitions") // the reply was lost
	r.wantShareError(alice, "a", 3, ErrFencedEpoch)
	r.wantShareGroups(alice, "share Stable 2")
	if n := r.follower.state.groups["g"].consumers.partitionCount(); n != 6+4 || len(r.follower.Assigned()) > 0 {
		t.Errorf("%d partitions are charged, and lag is reported for %v", n, r.follower.Assigned())
	}
	r.wantShareBeat("b", LeaveEpoch, "epoch -1")
	r.pass(ConsumerSessionTimeout)
	r.failover()
	r.wantShareGroups(alice, "share Empty 0")
}

func TestShareGroupIsNoConsumerGroup(t *testing.T) {
	r := newConsumerRig(t)
	remove := func(l *Leader, done func(error)) { l.Delete(alice, "g", done) }
	for _, epoch := range []int32{JoinEpoch, LeaveEpoch} {
		r.wantShareError(alice, "a", epoch, nil)
		r.want(r.consumer("b").beat(), ErrShareGroup)
		r.want(r.join("").err, ErrInconsistentProtocol)
		r.want(r.commit(from("", -1), offset(0, 1)), ErrShareGroup)
		r.want(r.leave(Leaver{MemberID: "a"}), ErrUnknownMember)
		r.wantGroup(ErrShareGroup.Error())
	}
	r.want(r.write(remove), nil)

	r.do(func(l *Leader) { l.Commit(alice, from("", -1), []Offset{offset(0, 1)}, func(error) {}) })
	r.wantShareError(alice, "a", JoinEpoch, ErrNotShareGroup) // the commit is in flight
	r.wantShareError(withQueue(alice, true), "a", JoinEpoch, ErrNotShareGroup)
	r.wantShareGroups(withQueue(alice, true), "")
}

func TestShareGroupHasThePermissionsOfItsQueue(t *testing.T) {
	r, other := newConsumerRig(t), Caller{User: User{2, 200}}
	r.wantShareGroups(withQueue(other, true), "share Empty 0")
	r.wantShareError(withQueue(other, false), "b", JoinEpoch, ErrUnauthorized)
	r.wantShareError(alice, "a", JoinEpoch, nil)
	r.wantShareError(other, "b", JoinEpoch, nil)
	r.wantShareGroups(other, "")
	r.wantShareGroups(withQueue(other, true), "share Stable 2")
	r.wantShareError(withQueue(alice, false), "a", 1, ErrUnauthorized)
}
