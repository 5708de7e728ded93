package metadata

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// eachVersion runs a test at cluster version 7, whose entries must replay as they were first applied, and at version 8.
func eachVersion(t *testing.T, test func(t *testing.T, r *rig, root *client, current bool)) {
	for _, version := range []uint16{7, 8} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			r, root := newRig(t, Config{})
			check(t, r.do(&Command{Operation: OpRaiseVersion, Body: (&RaiseVersion{version}).Append(nil)}), "")
			test(t, r, root, version == 8)
			restored := New(Config{})
			if err := restored.Restore(nil, r.m.Checkpoint(nil), r.index); err != nil {
				t.Error(err)
			}
		})
	}
}

func either[T any](current bool, now, before T) T {
	if current {
		return now
	}
	return before
}

func TestMissingUserIsNotRevealed(t *testing.T) {
	eachVersion(t, func(t *testing.T, r *rig, root *client, current bool) {
		root.must(&wire.CreateUser{Username: "bob"})
		bob, missing := r.login(2, 1), wire.Name("missing")
		for _, q := range []wire.Request{
			&wire.DeleteUser{User: missing}, &wire.UpdateUser{User: missing},
			&wire.UpdatePermissions{User: missing}, &wire.ChangePassword{User: missing},
		} {
			check(t, bob.do(q), either(current, "committed 41", "committed 20"))
			check(t, root.do(q), "committed 20")
		}
	})
}

func TestRootStaysActive(t *testing.T) {
	eachVersion(t, func(t *testing.T, r *rig, root *client, current bool) {
		name, on, off := "admin", wire.UserActive, wire.UserInactive
		root.must(&wire.UpdateUser{User: wire.ID(RootUser), Username: &name, Status: &on})
		check(t, root.do(&wire.UpdateUser{User: wire.Name(name), Status: &off}), either(current, "committed 49", ""))
		if active := r.m.Catalog().UserByID(RootUser).Active; active != current {
			t.Errorf("root is active: %v", active)
		}
	})
}

// A member whose user may no longer join a group leaves it, and only it.
func TestMemberWithoutPermissionLeavesGroup(t *testing.T) {
	off, bob, stream := wire.UserInactive, wire.Name("bob"), wire.ID(0)
	secondTopicOnly := &wire.Permissions{Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{TopicID: 1, ReadTopic: true}}}}}
	for name, tt := range map[string]struct {
		change wire.Request
		stays  [2]bool // by topic
	}{
		"deactivated":         {&wire.UpdateUser{User: bob, Status: &off}, [2]bool{false, false}},
		"no permissions":      {&wire.UpdatePermissions{User: bob}, [2]bool{false, false}},
		"one topic withdrawn": {&wire.UpdatePermissions{User: bob, Permissions: secondTopicOnly}, [2]bool{false, true}},
		"renamed":             {&wire.UpdateUser{User: bob, Username: new("rob")}, [2]bool{true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			eachVersion(t, func(t *testing.T, r *rig, root *client, current bool) {
				root.must(&wire.CreateStream{Name: "s"})
				root.must(&wire.CreateUser{Username: "bob", Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ReadTopics: true}}})
				members := []*client{r.login(2, 1), r.login(3, 1)}
				for topic := range uint32(2) {
					root.must(&wire.CreateTopic{Stream: stream, Name: fmt.Sprint("t", topic), PartitionsCount: 3})
					root.must(&wire.CreateConsumerGroup{Stream: stream, Topic: wire.ID(topic), Name: "g"})
					for _, c := range []*client{members[0], members[1], root} {
						c.must(&wire.JoinConsumerGroup{Stream: stream, Topic: wire.ID(topic), Group: wire.ID(0)})
					}
				}
				root.must(tt.change)
				memberships := 0
				for topic, stays := range tt.stays {
					g := r.m.Catalog().Group(stream, wire.ID(uint32(topic)), wire.ID(0))
					stays = stays || !current
					if g.MemberCount() != either(stays, 3, 1) || !stays && len(g.Member(root.id).Pollable()) != 3 {
						t.Errorf("topic %d has %d members; root polls %v", topic, g.MemberCount(), g.Member(root.id).Pollable())
					}
					memberships += either(stays, 1, 0)
				}
				if got := r.m.Memberships(members[1].id); len(got) != memberships {
					t.Errorf("memberships %v, want %d", got, memberships)
				}
			})
		})
	}
}

func TestExpiredTokensAreKept(t *testing.T) {
	eachVersion(t, func(t *testing.T, r *rig, root *client, current bool) {
		create := func(name, hash string) {
			t.Helper()
			check(t, root.later(wire.OpCreatePersonalAccessToken, &createToken{name: name, hash: hash, expiry: 1}), "")
		}
		stored := func(hash string) bool { return r.m.Catalog().TokenByHash(hash) != nil }
		create("a", "first")
		create("b", "second")
		create("b", "third") // takes the name of an expired one
		if stored("first") != current || stored("second") {
			t.Errorf("stored: first %v, second %v", stored("first"), stored("second"))
		}
		check(t, root.do(&wire.DeletePersonalAccessToken{Name: "b"}), either(current, "", "committed 20"))

		for i := range 150 {
			create(fmt.Sprint(1000-i), fmt.Sprint(i))
		}
		if n := len(r.m.Catalog().UserByID(RootUser).tokens); n != either(current, 101, 1) || stored("48") || stored("49") != current {
			t.Errorf("%d tokens are stored, want the 100 that expired last and the new one", n)
		}
	})
}

// A refused change does not put its list of permissions, which may fill a frame, into the log.
func TestLargeRefusedChangeIsNotLogged(t *testing.T) {
	r, root := newRig(t, Config{})
	root.must(&wire.CreateUser{Username: "bob"})
	bob := r.login(2, 1)
	large := &wire.Permissions{}
	for id := range uint32(1000) {
		large.Streams = append(large.Streams, wire.StreamPermissions{StreamID: id, ReadStream: true})
	}
	before := r.m.Checkpoint(nil)
	check(t, bob.do(&wire.CreateUser{Username: "new", Permissions: large}), "status 41")
	check(t, bob.do(&wire.UpdatePermissions{User: wire.Name("bob"), Permissions: large}), "status 41")
	check(t, root.do(&wire.CreateUser{Username: "bob", Permissions: large}), "status 46")
	check(t, root.do(&wire.UpdatePermissions{User: wire.Name("missing"), Permissions: large}), "status 20")
	if !bytes.Equal(r.m.Checkpoint(nil), before) {
		t.Error("an entry was applied")
	}
	root.must(&wire.CreateUser{Username: "new", Permissions: large})
	root.must(&wire.UpdatePermissions{User: wire.Name("bob"), Permissions: large})
}
