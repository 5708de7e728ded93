package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestUsers(t *testing.T) {
	r, root := newRig(t, Config{})
	bobs := func() *User { return r.m.Catalog().UserByName("bob") }
	manage := &permissions{global: globalManageUsers}
	check(t, root.later(wire.OpCreateUser, &createUser{name: "bo", hash: "x"}), "committed 43")
	res := root.later(wire.OpCreateUser, &createUser{name: "bob", hash: "x", active: true, permissions: manage})
	check(t, res, "")
	var details wire.UserDetails
	if err := details.Decode(res.Payload); err != nil || details.ID != 1 || details.Username != "bob" || details.Status != wire.UserActive ||
		details.Permissions == nil || !details.Permissions.Global.ManageUsers || details.Permissions.Global.ReadUsers {
		t.Errorf("details %+v, %v", details, err)
	}
	check(t, root.later(wire.OpCreateUser, &createUser{name: "bob", hash: "x"}), "committed 46")
	check(t, root.later(wire.OpCreateUser, &createUser{name: "eve", hash: "x"}), "")
	bob := r.login(2, 1)
	check(t, bob.later(wire.OpUpdateUser, &updateUser{user: wire.Name("eve"), hasName: true, name: "bob"}), "committed 46")
	check(t, bob.later(wire.OpUpdateUser, &updateUser{user: wire.Name("none")}), "committed 20")
	check(t, bob.later(wire.OpUpdateUser, &updateUser{user: wire.Name("eve"), hasName: true, name: "ev"}), "committed 43")
	check(t, bob.later(wire.OpUpdatePermissions, &updatePermissions{user: wire.ID(0)}), "committed 49")
	check(t, bob.later(wire.OpDeleteUser, &deleteUser{wire.ID(0)}), "committed 48")
	check(t, bob.later(wire.OpDeleteUser, &deleteUser{wire.ID(9)}), "committed 20")

	was := bobs().Revision
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.ID(1), hash: "y", revision: was}), "committed 42")
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.ID(1), hash: "y", revision: was - 1, verified: true}), "committed 42")
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.ID(1), hash: "y", revision: was, verified: true}), "")
	if bobs().Revision <= was || bobs().PasswordHash != "y" {
		t.Errorf("user %+v", bobs())
	}
	check(t, bob.later(wire.OpUpdatePermissions, &updatePermissions{user: wire.ID(1)}), "")
	check(t, bob.later(wire.OpDeleteUser, &deleteUser{wire.Name("eve")}), "committed 41")
	check(t, bob.later(wire.OpUpdateUser, &updateUser{user: wire.Name("eve")}), "committed 41")
	check(t, bob.later(wire.OpUpdatePermissions, &updatePermissions{user: wire.Name("eve")}), "committed 41")
	check(t, bob.later(wire.OpCreateUser, &createUser{name: "sue"}), "committed 41")
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.Name("eve"), verified: true}), "committed 41")
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.ID(1), hash: "z", revision: bobs().Revision, verified: true}), "")

	// A session of a deleted user lives on without rights, also when a user with more rights gets the same id.
	check(t, root.later(wire.OpDeleteUser, &deleteUser{wire.ID(1)}), "")
	check(t, root.later(wire.OpCreateUser, &createUser{name: "sue", hash: "x", active: true, permissions: &permissions{global: globalFlags}}),
		"")
	if sue := r.m.Catalog().UserByName("sue"); sue.ID != 1 || r.m.Catalog().UserByName("bob") != nil {
		t.Errorf("sue has id %d", sue.ID)
	}
	check(t, bob.do(&wire.CreateStream{Name: "a"}), "committed 41")
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "t", hash: "h"}), "committed 41")
	if s, _ := r.m.Session(bob.id); s.User != NoUser {
		t.Errorf("session %+v", s)
	}
}

func TestTokens(t *testing.T) {
	r, root := newRig(t, Config{})
	check(t, root.later(wire.OpCreateUser, &createUser{name: "bob", hash: "x", active: true}), "")
	bob := r.login(2, 1)
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "b", hash: "h1"}), "")
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "a", hash: "h2", expiry: 100}), "")
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "a", hash: "h3"}), "committed 51")
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "c", hash: "h3", expiry: wire.Never - 1}), "committed 56")
	check(t, root.later(wire.OpCreatePersonalAccessToken, &createToken{name: "a", hash: "h4"}), "")
	tokens := r.m.Catalog().UserByID(1).Tokens(r.now)
	if len(tokens) != 2 || tokens[0].Name != "a" || tokens[1].ExpiryAt != 0 {
		t.Errorf("tokens %+v", tokens)
	}
	a := r.m.Catalog().TokenByHash("h2")
	if a == nil || a.User != 1 || a.Expired(a.ExpiryAt-1) || !a.Expired(a.ExpiryAt) || tokens[1].Expired(wire.Never) {
		t.Errorf("token %+v", a)
	}
	check(t, bob.later(wire.OpDeletePersonalAccessToken, &deleteToken{"c"}), "committed 20")
	check(t, bob.later(wire.OpDeletePersonalAccessToken, &deleteToken{"a"}), "")
	if r.m.Catalog().TokenByHash("h2") != nil || r.m.Catalog().TokenByHash("h4") == nil {
		t.Error("the wrong token is gone")
	}
	check(t, root.later(wire.OpDeleteUser, &deleteUser{wire.ID(1)}), "")
	if r.m.Catalog().TokenByHash("h1") != nil {
		t.Error("a token outlived its user")
	}
}

// TestExpiredTokens: an expired token is gone for everybody, its name is free, and it does not count against the limit.
func TestExpiredTokens(t *testing.T) {
	r, root := newRig(t, Config{TokensMax: 2})
	for i, name := range []string{"a", "b", "c", "d"} {
		expiry := uint64(1000)
		if i == 3 {
			r.now += expiry
		}
		body := &createToken{name: name, hash: name, expiry: expiry}
		want := map[int]string{2: "status 52"}[i]
		check(t, Result{Err: body.precheck(r.m, &Command{Client: root.id, Now: r.now})}, want)
		if want == "" {
			check(t, root.later(wire.OpCreatePersonalAccessToken, body), "")
		}
	}
	if c := r.m.Catalog(); c.TokenByHash("a") != nil || c.TokenByHash("b") != nil || len(c.UserByID(0).tokens) != 1 {
		t.Errorf("expired tokens are kept: %+v", c.UserByID(0).tokens)
	}
	r.now += 1000
	if left := r.m.Catalog().UserByID(0).Tokens(r.now); len(left) != 0 {
		t.Errorf("tokens %+v", left)
	}
	check(t, root.later(wire.OpDeletePersonalAccessToken, &deleteToken{"d"}), "committed 20")
	check(t, root.later(wire.OpCreatePersonalAccessToken, &createToken{name: "d", hash: "again"}), "")
}

// TestInactiveUser: a user that is switched off may do nothing at all, its live sessions included, until it is switched on.
func TestInactiveUser(t *testing.T) {
	r, root := newRig(t, Config{})
	check(t, root.later(wire.OpCreateUser, &createUser{name: "bob", hash: "x", active: true, permissions: &permissions{global: globalFlags}}),
		"")
	bob := r.login(2, 1)
	bob.must(&wire.CreateStream{Name: "a"})
	off, on := wire.UserInactive, wire.UserActive
	root.must(&wire.UpdateUser{User: wire.ID(1), Status: &off})
	check(t, bob.do(&wire.CreateStream{Name: "b"}), "committed 41")
	check(t, bob.do(&wire.UpdateUser{User: wire.ID(1), Status: &on}), "committed 41")
	check(t, bob.later(wire.OpCreatePersonalAccessToken, &createToken{name: "t", hash: "h"}), "committed 41")
	check(t, bob.later(wire.OpDeletePersonalAccessToken, &deleteToken{"t"}), "committed 41")
	revision := r.m.Catalog().UserByID(1).Revision
	check(t, bob.later(wire.OpChangePassword, &changePassword{user: wire.ID(1), verified: true, revision: revision}), "committed 41")
	root.must(&wire.UpdateUser{User: wire.ID(1), Status: &on})
	bob.must(&wire.CreateStream{Name: "b"})
}

// TestResetRoot: also for a root user that switched itself off, which nobody but who starts a node can help.
func TestResetRoot(t *testing.T) {
	r, root := newRig(t, Config{})
	off := wire.UserInactive
	root.must(&wire.UpdateUser{User: wire.ID(0), Status: &off})
	check(t, root.do(&wire.CreateStream{Name: "a"}), "committed 41")
	check(t, r.do(&Command{Operation: OpResetRoot, Body: (&ResetRoot{PasswordHash: "new"}).Append(nil)}), "")
	if u := r.m.Catalog().UserByID(RootUser); u.PasswordHash != "new" || !u.Active || u.Revision != r.index {
		t.Errorf("root %+v", u)
	}
	root.must(&wire.CreateStream{Name: "a"})
	bare := bareRig(t, Config{})
	check(t, bare.do(&Command{Operation: OpResetRoot, Body: (&ResetRoot{PasswordHash: "new"}).Append(nil)}), "committed 20")
}

// TestRightsEndWithWhatTheyAreOn: what is made anew under the same id belongs to nobody who had rights on the old one.
func TestRightsEndWithWhatTheyAreOn(t *testing.T) {
	r, root := newRig(t, Config{})
	for _, name := range []string{"a", "b"} {
		root.must(&wire.CreateStream{Name: name})
		root.must(&wire.CreateTopic{Stream: wire.Name(name), Name: "t"})
		root.must(&wire.CreateTopic{Stream: wire.Name(name), Name: "u"})
	}
	grants := &wire.Permissions{}
	for stream := range uint32(2) {
		grants.Streams = append(grants.Streams, wire.StreamPermissions{StreamID: stream, ReadStream: true,
			Topics: []wire.TopicPermissions{{TopicID: 0, SendMessages: true}, {TopicID: 1, SendMessages: true}}})
	}
	root.must(&wire.CreateUser{Username: "bob", Permissions: grants})
	may := func(rule Rule, stream, topic uint32, want bool) {
		t.Helper()
		if got := r.m.Catalog().Allows(1, rule, stream, topic); got != want {
			t.Errorf("rule %d on %d/%d: %v, want %v", rule, stream, topic, got, want)
		}
	}
	before := r.m.Catalog().UserByID(1)
	root.must(&wire.DeleteTopic{Stream: wire.Name("a"), Topic: wire.Name("t")})
	root.must(&wire.CreateTopic{Stream: wire.Name("a"), Name: "new"})
	may(RuleSend, 0, 0, false)
	may(RuleSend, 0, 1, true)
	may(RuleSend, 1, 0, true)
	root.must(&wire.DeleteStream{Stream: wire.Name("b")})
	root.must(&wire.CreateStream{Name: "new"})
	may(RuleReadStream, 1, 0, false)
	may(RuleSend, 1, 1, false)
	may(RuleReadStream, 0, 0, true)
	if !before.permissions.allow(RuleSend, 0, 0) || !before.permissions.allow(RuleReadStream, 1, 0) {
		t.Error("a catalog that was published has changed")
	}
}
