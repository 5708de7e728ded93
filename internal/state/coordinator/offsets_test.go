package coordinator

import (
	"strings"
	"testing"
	"time"
)

var outsider = from("", -1)

func (r *rig) wantOffsets(want int) {
	r.t.Helper()
	if got, err := r.offsets(alice); len(got) != want || err != nil {
		r.t.Fatalf("got offsets %+v, %v; want %d", got, err, want)
	}
}

func (r *rig) expire(after time.Duration, void func(Key) bool) {
	r.now += after
	r.do(func(l *Leader) { l.Expire(void) })
	r.replicate()
}

func never(Key) bool { return false }

func TestCommitIsFenced(t *testing.T) {
	r := newRig(t)
	r.want(r.commit(from("m1", 1), offset(0, 1)), ErrIllegalGeneration)
	r.want(r.commit(outsider, offset(0, 0)), nil)
	r.stabilize(instance(""), instance(""))
	r.want(r.commit(outsider, offset(1, 1)), ErrUnknownMember)
	r.want(r.commit(from("m1", 0), offset(1, 1)), ErrIllegalGeneration)
	r.join("")
	r.want(r.commit(from("m1", 1), offset(2, 1)), nil) // members commit before they give up their partitions
	r.wantOffsets(2)
}

func TestExpiry(t *testing.T) {
	r := stableRig(t)
	r.want(r.commit(from("m1", 1), offset(0, 1), offset(1, 1), offset(2, 1)), nil)
	r.expire(2*OffsetRetention, func(k Key) bool { return k.ID == 2 })
	r.wantOffsets(2)
	r.pass(0)
	r.wantGroup("Empty 2")
	r.expire(OffsetRetention, never)
	r.wantOffsets(2)
	r.want(r.commit(outsider, offset(1, 2)), nil)
	r.expire(1, never)
	r.wantOffsets(1)
	r.expire(OffsetRetention, never)
	if r.wantGroup("group not found"); r.leader.state.size.total != 0 {
		t.Errorf("%d bytes remain", r.leader.state.size.total)
	}
}

func TestExpirySparesCommitInFlight(t *testing.T) {
	r := newRig(t)
	r.want(r.commit(outsider, offset(0, 1)), nil)
	r.now += 2 * OffsetRetention
	recreated := offset(0, 0)
	recreated.Incarnation++
	r.do(func(l *Leader) { l.Commit(alice, outsider, []Offset{recreated}, func(error) {}) })
	r.expire(0, func(Key) bool { return true })
	r.wantOffsets(1)
}

func TestDelete(t *testing.T) {
	r := stableRig(t)
	remove := func(l *Leader, done func(error)) { l.Delete(alice, "g", done) }
	r.want(r.commit(from("m1", 1), offset(0, 1), offset(1, 1)), nil)
	r.want(r.write(remove), ErrGroupNotEmpty)
	r.want(r.write(func(l *Leader, done func(error)) { l.DeleteOffsets(alice, "g", []Key{offset(0, 0).Key}, done) }), nil)
	r.wantOffsets(1)
	r.pass(session)
	r.want(r.write(remove), nil)
	r.wantOffsets(0)
	r.want(r.write(remove), ErrGroupNotFound)
}

func TestFullCoordinatorStillUpdatesOffsets(t *testing.T) {
	r := newRig(t)
	r.want(r.commit(outsider, offset(0, 1)), nil)
	r.leader.state.size.total = maxStateBytes
	r.want(r.commit(outsider, offset(1, 1)), ErrOffsetsFull)
	r.want(r.commit(outsider, offset(0, 2)), nil)
	r.want(r.join("", func(j *Join) { j.Group = "other" }).err, ErrGroupFull)
	r.want(CheckMetadata(strings.Repeat("x", 4097)), ErrMetadataTooLarge)
}

func TestWhoMayUseAGroup(t *testing.T) {
	r := stableRig(t)
	user := func(id uint32, check func(Key) (bool, bool)) Caller { return Caller{User: User{id, 200}, Check: check} }
	reader := user(2, func(Key) (bool, bool) { return true, true })
	want := func(who Caller, want error) {
		t.Helper()
		_, err := r.offsets(who)
		r.want(err, want)
		r.do(func(l *Leader) {
			if listed := len(l.List(who)) == 1; listed != (want == nil) {
				t.Errorf("listed: %v", listed)
			}
		})
	}
	want(reader, ErrUnauthorized) // it has no offsets yet
	want(Caller{Manager: true}, nil)
	r.want(r.commit(from("m1", 1), topicOffset(0), topicOffset(1)), nil)
	want(reader, nil)
	want(user(2, func(k Key) (bool, bool) { return true, k.Topic == 0 }), ErrUnauthorized)
	want(user(2, func(k Key) (bool, bool) { return k.Topic == 0, k.Topic == 0 }), nil)
	want(user(2, func(Key) (bool, bool) { return false, true }), ErrUnauthorized)
	want(user(alice.User.ID, func(k Key) (bool, bool) { return true, k.Topic == 0 }), ErrUnauthorized) // a later user with the same id
}

func TestRestoredGroupGoesToItsNextUser(t *testing.T) {
	r := newRig(t)
	r.want(r.write(func(l *Leader, done func(error)) { l.Restore("g", offset(0, 7), done) }), nil)
	_, err := r.offsets(Caller{User: alice.User, Check: func(Key) (bool, bool) { return true, false }})
	r.want(err, ErrUnauthorized)
	reader := Caller{User: alice.User, Check: func(Key) (bool, bool) { return true, true }}
	r.want(r.write(func(l *Leader, done func(error)) { l.Commit(reader, outsider, []Offset{offset(1, 1)}, done) }), nil)
	r.wantOffsets(2)
}
