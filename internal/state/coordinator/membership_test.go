package coordinator

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestRepliesWaitForTheLog(t *testing.T) {
	r := newRig(t)
	requireID := func(j *Join) { j.RequireID = true }
	invitation := r.join("", requireID)
	r.want(invitation.err, ErrMemberIDRequired)
	r.join("", requireID)
	first := r.join(invitation.value.MemberID)
	r.pass(time.Second)
	r.wantGroup("PreparingRebalance 0 m1") // m2 is expected
	second := r.join("m2")
	r.want(first.err, errWaiting)
	r.replicate()
	r.want(errors.Join(first.err, second.err), nil)
	if a, b := first.value, second.value; a.Number != 1 || b.Leader != "m1" || len(a.Members) != 2 || len(b.Members) != 0 {
		t.Fatalf("joined %+v and %+v", a, b)
	}
	r.want(r.commit(from("m1", 1), offset(0, 1)), ErrRebalancing)
	follower, leader := r.sync("m2", 1), r.sync("m1", 1)
	late := r.sync("m2", 1)
	r.want(late.err, errWaiting)
	r.replicate()
	if got := string(leader.value.Assignment) + string(follower.value.Assignment) + string(late.value.Assignment); got != "onetwotwo" {
		t.Fatalf("assignments %q", got)
	}
}

func TestRebalance(t *testing.T) {
	changeSubscription := func(j *Join) { j.Member.Protocols[0].Metadata = []byte("fewer owned partitions") }
	for name, tc := range map[string]struct {
		cause func(*rig)
		want  string
	}{
		"new member":               {func(r *rig) { r.join("") }, "PreparingRebalance 1 m1 m2 m3"},
		"follower repeats a join":  {func(r *rig) { r.want(r.join("m2").err, nil) }, "Stable 1 m1 m2"},
		"leader joins":             {func(r *rig) { r.join("m1") }, "PreparingRebalance 1 m1 m2"},
		"cooperative second round": {func(r *rig) { r.join("m2", changeSubscription); r.join("m1") }, "CompletingRebalance 2 m1 m2"},
		"member leaves":            {func(r *rig) { r.want(r.leave(Leaver{MemberID: "m1"}), nil) }, "PreparingRebalance 1 m2"},
		"stranger leaves":          {func(r *rig) { r.want(r.leave(Leaver{MemberID: "x"}), ErrUnknownMember) }, "Stable 1 m1 m2"},
		"all sessions expire":      {func(r *rig) { r.pass(session) }, "Empty 2"},
		"one session expires": {func(r *rig) {
			r.pass(session - 1)
			r.want(r.heartbeat(from("m2", 1)), nil)
			r.pass(1)
			r.want(r.heartbeat(from("m1", 1)), ErrUnknownMember)
		}, "PreparingRebalance 1 m2"},
		"member heartbeats but does not join": {func(r *rig) {
			r.join("m2", changeSubscription)
			for range rebalance / time.Second {
				r.want(r.heartbeat(from("m1", 1)), ErrRebalancing)
				r.pass(time.Second)
			}
		}, "CompletingRebalance 2 m2"},
		"leader heartbeats but does not assign": {func(r *rig) {
			r.join("m1")
			r.join("m2")
			synced := r.sync("m2", 2)
			for range rebalance / time.Second {
				r.want(r.heartbeat(from("m1", 2)), nil)
				r.pass(time.Second)
			}
			r.want(synced.err, ErrRebalancing)
		}, "PreparingRebalance 2 m2"},
		"rebalances overlap": {func(r *rig) {
			r.join("m1")
			joined := r.join("m2")
			r.join("")
			r.replicate()
			r.want(joined.err, nil)
			r.want(r.sync("m2", 2).err, ErrRebalancing)
			r.join("m2")
			r.join("m1")
		}, "CompletingRebalance 3 m1 m2 m3"},
		"generation cannot be logged": {func(r *rig) {
			r.join("m1")
			joined := r.join("m2")
			r.leader.Writes()[0].Fail(errWaiting)
			r.want(joined.err, ErrUnavailable)
		}, "PreparingRebalance 2 m1 m2"},
	} {
		t.Run(name, func(t *testing.T) {
			r := stableRig(t)
			tc.cause(r)
			r.wantGroup(tc.want)
			r.pass(time.Hour)
			r.pass(time.Hour)
			if l := r.leader.leader; len(l.active)+l.activeSize.total+l.unfinished != 0 {
				t.Errorf("an abandoned group keeps %d bytes, and %d of writes", l.activeSize.total, l.unfinished)
			}
		})
	}
}

func TestRefusedJoinChangesNothing(t *testing.T) {
	r := stableRig(t)
	for _, tc := range []struct {
		change func(*Join)
		want   error
	}{
		{func(j *Join) { j.Group = "" }, ErrInvalidGroupID},
		{func(j *Join) { j.Member.ID = "x" }, ErrUnknownMember},
		{func(j *Join) { j.Member.SessionTimeout = time.Hour }, ErrInvalidSessionTimeout},
		{func(j *Join) { j.ProtocolType = "connect" }, ErrInconsistentProtocol},
		{protocols("sticky"), ErrInconsistentProtocol},
		{protocols(), ErrInconsistentProtocol},
		{instance(strings.Repeat("x", maxNameBytes+1)), ErrNameTooLong},
		{func(j *Join) { j.Member.Protocols[0].Metadata = make([]byte, maxGroupBytes) }, ErrGroupFull},
	} {
		r.want(r.join("", tc.change).err, tc.want)
		r.wantGroup("Stable 1 m1 m2")
	}
}

func TestProtocolIsChosenByVote(t *testing.T) {
	r := newRig(t)
	joined := r.join("", protocols("own", "range", "sticky"))
	r.join("", protocols("sticky", "range"))
	r.join("", protocols("own", "sticky", "range"))
	if r.pass(InitialDelay); joined.value.Protocol != "sticky" {
		t.Errorf("selected %q", joined.value.Protocol)
	}
}

func TestStaticMemberRestartsWithoutRebalance(t *testing.T) {
	r := newRig(t)
	r.stabilize(instance("a"), instance("b"))
	old := r.join("", instance("a"))
	r.want(old.err, errWaiting)
	current := r.join("", instance("a"), func(j *Join) { j.CanSkipAssignment = true })
	r.replicate()
	if a, b := old.value, current.value; a.Leader != "m1" || a.SkipAssignment || b.Leader != "m4" || !b.SkipAssignment || len(b.Members) != 2 {
		t.Fatalf("joined %+v, then %+v", a, b)
	}
	r.failover()
	r.wantGroup("Stable 1 m4 m2")
	r.want(r.heartbeat(Membership{"g", "m1", "a", 1, true}), ErrFencedInstance)
	r.want(r.commit(Membership{"g", "m3", "a", 1, true}, offset(0, 1)), ErrFencedInstance)
	if got := r.sync("m4", 1).value.Assignment; string(got) != "one" {
		t.Errorf("assignment %q", got)
	}
	r.want(r.leave(Leaver{Instance: "b"}), nil)
	r.wantGroup("PreparingRebalance 1 m4")
}

func TestAbsentStaticMemberOutlastsRebalance(t *testing.T) {
	r := newRig(t)
	r.stabilize(func(j *Join) { j.Member.Instance, j.Member.SessionTimeout = "a", 2*rebalance }, instance(""))
	joined := r.join("m2", protocols("range", "sticky"))
	r.pass(rebalance)
	if r.wantGroup("CompletingRebalance 2 m1 m2"); joined.value.Leader != "m2" {
		t.Errorf("the leader is %q", joined.value.Leader)
	}
}

func TestFailoverKeepsGenerationAndOffsets(t *testing.T) {
	r := stableRig(t)
	committed := Offset{Key: offset(3, 0).Key, Offset: 42, LeaderEpoch: 7, Metadata: "note", committed: r.now}
	r.want(r.commit(from("m1", 1), committed), nil)
	r.now += time.Hour // the sessions start over
	r.failover()
	r.pass(0)
	r.pass(session - 1)
	r.want(errors.Join(r.heartbeat(from("m1", 1)), r.heartbeat(from("m2", 1))), nil)
	if got, _ := r.offsets(alice); len(got) != 1 || got[0] != committed {
		t.Errorf("offsets %+v", got)
	}

	waiting := r.join("m1")
	r.failover()
	r.want(waiting.err, ErrNotCoordinator)
	r.join("m1")
	r.join("m2")
	r.replicate()
	r.failover() // between the join and the sync
	synced := r.sync("m1", 2)
	r.replicate()
	r.want(synced.err, nil)
	r.wantGroup("Stable 2 m1 m2")
}

func TestWriteOfEarlierTermIsRefused(t *testing.T) {
	r := stableRig(t)
	result := errWaiting
	r.do(func(l *Leader) {
		l.Commit(alice, from("m1", 1), []Offset{offset(0, 1)}, func(err error) { result = err })
	})
	late := r.leader.Writes()[0]
	r.want(errors.Join(r.leader.Lead(1, false), r.leader.Lead(3, true)), nil)
	r.pass(0)
	if r.leader.Admit(late) != nil {
		t.Error("it was admitted")
	}
	r.want(result, ErrNotCoordinator)
}
