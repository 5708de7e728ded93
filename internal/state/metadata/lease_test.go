package metadata

import (
	"bytes"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func (r *rig) raise(version uint16) {
	r.t.Helper()
	check(r.t, r.do(&Command{Operation: OpRaiseVersion, Body: (&RaiseVersion{version}).Append(nil)}), "")
}

// registerLeased logs in with a bind secret that begins with the given byte.
func (r *rig) registerLeased(id uint64, user uint32, secret byte, token string) Result {
	r.t.Helper()
	revision := r.m.Catalog().UserByID(user).Revision
	lease := NewLease(BindSecret{secret, 0xAA, 0xBB, 0xCC, 0xDD}, token, revision)
	return r.do(&Command{
		Operation: wire.OpRegister, Client: wire.U128{Lo: id}, User: user, Secret: Secret{Revision: revision}, Body: lease.Append(nil),
	})
}

func (r *rig) loginLeased(id uint64, user uint32, token string) *client {
	r.t.Helper()
	res := r.registerLeased(id, user, 1, token)
	check(r.t, res, "")
	return &client{r: r, id: wire.U128{Lo: id}, user: user, session: res.Session}
}

// checkRestorable verifies that a checkpoint restores to the same state, and returns the restored machine.
func (r *rig) checkRestorable() *Machine {
	r.t.Helper()
	restored, checkpoint := New(Config{}), r.m.Checkpoint(nil)
	if err := restored.Restore(nil, checkpoint, r.index); err != nil || !bytes.Equal(restored.Checkpoint(nil), checkpoint) {
		r.t.Fatalf("the checkpoint restores to another state: %v", err)
	}
	return restored
}

// groupRig has the group 0/0/0 on four partitions, and the user 1 who may join it.
func groupRig(t *testing.T, version uint16) (*rig, *client) {
	r, root := newRig(t, Config{})
	r.raise(version)
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 4})
	root.must(&wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Name: "g"})
	root.must(&wire.CreateUser{Username: "bob", Permissions: one(0, "read_topics")})
	return r, root
}

var joinFirstGroup = &wire.JoinConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Group: wire.ID(0)}

func (r *rig) firstGroup() *Group { return r.m.Catalog().Group(wire.ID(0), wire.ID(0), wire.ID(0)) }

func TestRepeatedLeasedLogin(t *testing.T) {
	r, _ := groupRig(t, v9LeasedSessions.Version())
	bob := r.loginLeased(2, 1, "")
	joined := bob.must(joinFirstGroup)

	check(t, r.registerLeased(2, 1, 9, ""), "evicted 12")        // another secret
	check(t, r.registerLeased(2, RootUser, 1, ""), "evicted 12") // another user
	check(t, r.register(2, 1), "evicted 12")                     // no secret
	check(t, r.registerLeased(1, RootUser, 1, ""), "evicted 12") // the id of a session without a lease
	if again := r.loginLeased(2, 1, ""); again.session != bob.session || r.firstGroup().Member(bob.id) == nil {
		t.Errorf("session %d became %d, members %v", bob.session, again.session, r.firstGroup().Members)
	}
	bob.request--
	if repeated := bob.must(joinFirstGroup); repeated.Index != joined.Index {
		t.Errorf("the receipt of entry %d names entry %d", joined.Index, repeated.Index)
	}

	secret := BindSecret{1, 0xAA, 0xBB, 0xCC, 0xDD}
	s, _ := r.checkRestorable().Session(bob.id)
	if !s.Lease.Verify(secret) || s.Lease.Verify(BindSecret{}) || new(Lease).Verify(BindSecret{}) {
		t.Error("the verifier accepts the wrong secrets")
	}
	if bytes.Contains(r.m.Checkpoint(nil), secret[:5]) || bytes.Contains(r.log[len(r.log)-1].Data, secret[:5]) {
		t.Error("the secret is replicated")
	}
}

func TestForwardedLeaseHasTheSameSecret(t *testing.T) {
	secret := BindSecret{1}
	direct := NewLease(secret, "", 1)
	forwarded := direct
	forwarded.MarkForwarded()
	if direct.Forwarded(secret) || !forwarded.Forwarded(secret) {
		t.Error("the mark is not read back")
	}
	if !forwarded.Verify(secret) || forwarded.Verify(BindSecret{2}) {
		t.Error("the verifier accepts the wrong secrets")
	}
	if !direct.matches(forwarded.Verifier) || !forwarded.matches(direct.Verifier) {
		t.Error("a login cannot be repeated at a node with other settings")
	}
}

func TestWhatEndsALeasedSession(t *testing.T) {
	inactive, renamed := wire.UserInactive, "robert"
	expire := func(r *rig, term uint64, leases []LeaseState) Result {
		return r.do(&Command{Operation: OpExpireSessions, Body: (&ExpireSessions{Term: term, Sessions: leases}).Append(nil)})
	}
	for name, tt := range map[string]struct {
		event func(t *testing.T, r *rig, root, bob *client)
		ends  bool
	}{
		"expiry": {func(t *testing.T, r *rig, _, _ *client) { check(t, expire(r, 1, r.m.Leases()), "") }, true},
		"expiry of an earlier term": {func(t *testing.T, r *rig, _, _ *client) {
			r.m.Lead(3, true)
			check(t, expire(r, 1, r.m.Leases()), "status 58")
		}, false},
		"expiry overtaken by a login": {func(t *testing.T, r *rig, _, _ *client) {
			silent := r.m.Leases()
			r.loginLeased(2, 1, "hash")
			check(t, expire(r, 1, silent), "")
		}, false},
		"logout": {func(t *testing.T, r *rig, _, bob *client) { check(t, r.do(bob.command(wire.OpLogout, nil)), "") }, true},
		"deactivation": {func(_ *testing.T, _ *rig, root, _ *client) {
			root.must(&wire.UpdateUser{User: wire.ID(1), Status: &inactive})
		}, true},
		"renaming": {func(_ *testing.T, _ *rig, root, _ *client) {
			root.must(&wire.UpdateUser{User: wire.ID(1), Username: &renamed})
		}, false},
		"deletion of the user": {func(_ *testing.T, _ *rig, root, _ *client) { root.must(&wire.DeleteUser{User: wire.ID(1)}) }, true},
		"the user deletes itself": {func(_ *testing.T, _ *rig, root, bob *client) {
			root.must(&wire.UpdatePermissions{User: wire.ID(1), Permissions: &wire.Permissions{Global: wire.GlobalPermissions{
				ManageUsers: true, ReadTopics: true}}})
			bob.must(&wire.DeleteUser{User: wire.ID(1)})
		}, true},
		"deletion of the token": {func(t *testing.T, r *rig, _, _ *client) {
			r.login(4, 1).must(&wire.DeletePersonalAccessToken{Name: "token"})
			check(t, r.registerLeased(5, 1, 1, "hash"), "evicted 10")
		}, true},
		"the session deletes its token": {func(_ *testing.T, _ *rig, _, bob *client) {
			bob.must(&wire.DeletePersonalAccessToken{Name: "token"})
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r, root := groupRig(t, v9LeasedSessions.Version())
			unleased := r.login(3, 1)
			check(t, unleased.later(wire.OpCreatePersonalAccessToken, &createToken{name: "token", hash: "hash"}), "")
			bob := r.loginLeased(2, 1, "hash")
			bob.must(joinFirstGroup)
			tt.event(t, r, root, bob)
			_, alive := r.checkRestorable().Session(bob.id)
			if member := r.firstGroup().Member(bob.id) != nil; alive == tt.ends || member == tt.ends {
				t.Errorf("alive %v, member %v", alive, member)
			}
			if _, ok := r.m.Session(unleased.id); !ok {
				t.Error("a session without a lease ended")
			}
		})
	}
}

func TestOwnerGenerations(t *testing.T) {
	r, root := groupRig(t, v9OwnerGenerations.Version()-1)
	expect := func(c *client, want ...uint64) {
		t.Helper()
		g := r.checkRestorable().Catalog().Group(wire.ID(0), wire.ID(0), wire.ID(0))
		got := make([]uint64, len(want))
		for p := range got {
			got[p] = g.OwnerGeneration(g.Member(c.id), uint32(p))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("owner generations %v, want %v", got, want)
		}
	}
	first := root.must(joinFirstGroup).Index
	r.raise(v9OwnerGenerations.Version())
	expect(root, first, first, first, first)

	bob := r.loginLeased(2, 1, "")
	revoked := bob.must(joinFirstGroup).Index
	expect(root, first, first, first, first) // it may still commit
	expect(bob, 0, 0, 0, 0)
	handOver := HandedOver{{Partition: 3, Created: revoked}}
	moved := r.do(&Command{Operation: wire.OpCompleteConsumerGroupRevocation, Body: handOver.Append(nil)}).Index
	expect(root, first, first, first, 0)
	expect(bob, 0, 0, 0, moved)

	back := bob.must(&wire.LeaveConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Group: wire.ID(0)}).Index
	expect(root, first, first, first, back)
	root.must(&wire.DeletePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 2})
	added := root.must(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}).Index
	expect(root, first, first, added, 0)

	if _, err := ReadBackup(r.m.Catalog().Backup()); err != nil {
		t.Error(err)
	}
}
