package metadata

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/wire"
)

// TestGroups: an existing name leaves the group as it is, an id never comes back, and every refusal has its code.
func TestGroups(t *testing.T) {
	r, root := newRig(t, Config{})
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2})
	s, tp, g := wire.ID(0), wire.Name("t"), wire.Name("g")
	group := func() *Group { _, tp := r.m.Catalog().Topic(s, tp); return tp.Group(g) }

	var details wire.GroupDetails
	if err := details.Decode(root.must(&wire.CreateConsumerGroup{Stream: s, Topic: tp, Name: "g"}).Payload); err != nil || details.ID != 0 ||
		details.Name != "g" || details.PartitionsCount != 2 || details.MembersCount != 0 {
		t.Errorf("details %+v, %v", details, err)
	}
	join := &wire.JoinConsumerGroup{Stream: s, Topic: tp, Group: g}
	leave := &wire.LeaveConsumerGroup{Stream: s, Topic: tp, Group: g}
	check(t, root.do(leave), "committed 5006")
	root.must(join)
	live := group()
	check(t, root.do(&wire.CreateConsumerGroup{Stream: s, Topic: tp, Name: "g"}), "committed 5004")
	if root.must(join); group() != live || live.MemberCount() != 1 {
		t.Errorf("group %+v, was %+v", group(), live)
	}
	for want, at := range map[string][3]wire.Identifier{
		"committed 1009": {wire.ID(8), tp, g}, "committed 2010": {s, wire.ID(8), g}, "committed 5000": {s, tp, wire.ID(8)},
	} {
		check(t, root.do(&wire.DeleteConsumerGroup{Stream: at[0], Topic: at[1], Group: at[2]}), want)
		check(t, root.do(&wire.JoinConsumerGroup{Stream: at[0], Topic: at[1], Group: at[2]}), want)
		check(t, root.do(&wire.LeaveConsumerGroup{Stream: at[0], Topic: at[1], Group: at[2]}), want)
	}
	root.must(leave)
	check(t, root.do(leave), "committed 5006")
	root.must(join)
	root.must(&wire.DeleteConsumerGroup{Stream: s, Topic: tp, Group: g})
	if len(r.m.Memberships(root.id)) != 0 {
		t.Error("a membership outlived its group")
	}
	root.must(&wire.CreateConsumerGroup{Stream: s, Topic: tp, Name: "g"})
	if g := group(); g.ID != 1 || r.m.Catalog().GroupCount() != 1 || g.MemberCount() != 0 {
		t.Errorf("group %+v", g)
	}
}

// TestMembershipEndsWithItsSession: however a session ends, its partitions go to others, who are all that is left.
func TestMembershipEndsWithItsSession(t *testing.T) {
	tests := map[string]func(r *rig, gone *client, root *client){
		"logout": func(r *rig, gone, _ *client) {
			check(t, r.do(&Command{Operation: wire.OpLogout, Client: gone.id, Session: gone.session, Request: 9}), "")
		},
		"signed in again":   func(r *rig, gone, _ *client) { r.login(gone.id.Lo, gone.user) },
		"client table full": func(r *rig, _, root *client) { root.must(&wire.CreateStream{Name: "x"}); r.login(7, RootUser) },
		"user deleted": func(_ *rig, gone, root *client) {
			check(t, root.later(wire.OpDeleteUser, &deleteUser{wire.ID(gone.user)}), "")
		},
		"older logout comes": nil,
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			r, root := newRig(t, Config{ClientsMax: 3})
			root.must(&wire.CreateStream{Name: "s"})
			root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 3})
			root.must(&wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Name: "g"})
			check(t, root.later(wire.OpCreateUser, &createUser{name: "bob", hash: "x", active: true,
				permissions: &permissions{global: globalReadTopics}}), "")
			join := &wire.JoinConsumerGroup{Stream: wire.ID(0), Topic: wire.ID(0), Group: wire.ID(0)}
			gone := r.login(2, 1)
			gone.must(join)
			stays := r.login(3, RootUser)
			stays.must(join)
			want := 1
			if end == nil {
				old := *gone
				gone = r.login(2, 1)
				gone.request = old.request // the numbers of a client go on
				gone.must(join)
				check(t, r.do(&Command{Operation: wire.OpLogout, Client: old.id, Session: old.session, Request: 9}), "evicted 7")
				want = 2
			} else {
				end(r, gone, root)
			}
			g := r.m.Catalog().StreamByID(0).TopicByID(0).Group(wire.ID(0))
			if fault := g.fault(3); g.MemberCount() != want || g.Member(stays.id) == nil || fault != "" {
				t.Errorf("group %+v: %s", g, fault)
			}
			if n := len(r.m.Memberships(gone.id)); n != want-1 || len(r.m.Members()) != want {
				t.Errorf("%d memberships, %d members", n, len(r.m.Members()))
			}
		})
	}
}

// TestRandomMemberships: after anything that clients can do to groups, topics and sessions, the groups are sound, every session knows its
// own, and a checkpoint holds all of it.
func TestRandomMemberships(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r, root := newRig(t, Config{ClientsMax: 6})
		sessions := map[uint64]*client{}
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			s, tp, g := wire.ID(0), wire.ID(rapid.Uint32Range(0, 1).Draw(rt, "topic")), drawIdent.Draw(rt, "group")
			id := rapid.Uint64Range(2, 8).Draw(rt, "client")
			c := sessions[id]
			if _, there := r.m.Session(wire.U128{Lo: id}); c == nil || !there {
				c = r.login(id, RootUser)
				sessions[id] = c
			}
			switch rapid.IntRange(0, 12).Draw(rt, "request") {
			case 0:
				root.do(&wire.CreateStream{Name: "s"})
				root.do(&wire.CreateTopic{Stream: s, Name: drawName.Draw(rt, "name"), PartitionsCount: rapid.Uint32Range(0, 5).Draw(rt, "partitions")})
			case 1, 2:
				c.do(&wire.CreateConsumerGroup{Stream: s, Topic: tp, Name: drawName.Draw(rt, "name")})
			case 3:
				c.do(&wire.DeleteConsumerGroup{Stream: s, Topic: tp, Group: g})
			case 4:
				c.do(&wire.LeaveConsumerGroup{Stream: s, Topic: tp, Group: g})
			case 5:
				r.do(&Command{Operation: wire.OpLogout, Client: c.id, Session: c.session, Request: 1})
			case 6:
				root.do(&wire.CreatePartitions{Stream: s, Topic: tp, PartitionsCount: 2})
			case 7:
				root.do(&wire.DeletePartitions{Stream: s, Topic: tp, PartitionsCount: 3})
			case 8:
				if rapid.IntRange(0, 3).Draw(rt, "delete") == 0 {
					root.do(&wire.DeleteTopic{Stream: s, Topic: tp})
				}
			default:
				c.do(&wire.JoinConsumerGroup{Stream: s, Topic: tp, Group: g})
			}
			inGroups := 0
			for s := range r.m.Catalog().Streams() {
				for tp := range s.Topics() {
					for _, g := range tp.Groups() {
						if fault := g.fault(len(tp.Partitions)); fault != "" || tp.Group(wire.Name(g.Name)) != g {
							rt.Fatalf("group %+v: %s", g, fault)
						}
						for _, m := range g.Members {
							if m == nil {
								continue
							}
							inGroups++
							if !slices.Contains(r.m.Memberships(m.Client), wire.Membership{StreamID: s.ID, TopicID: tp.ID, GroupID: g.ID}) {
								rt.Fatalf("client %d does not know of its group", m.Client.Lo)
							}
						}
					}
				}
			}
			for _, s := range r.m.Members() {
				inGroups -= len(r.m.Memberships(s.Client))
			}
			if inGroups != 0 {
				rt.Fatalf("%d more memberships in groups than in sessions", inGroups)
			}
		}
		want := r.m.Checkpoint(nil)
		m := New(Config{})
		if err := m.Restore(nil, want, r.index); err != nil || !bytes.Equal(m.Checkpoint(nil), want) || len(m.Members()) != len(r.m.Members()) {
			rt.Fatalf("restored: %v, %d members, want %d", err, len(m.Members()), len(r.m.Members()))
		}
	})
}
