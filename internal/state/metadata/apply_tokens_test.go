package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestDeleteTokens(t *testing.T) {
	const owner, manager = 1, 2
	r, root := newRig(t, Config{})
	r.raise(13 - 1)
	check(t, root.later(wire.OpCreateUser, &createUser{name: "owner", hash: rootHash, active: true}), "")
	root.must(&wire.CreateUser{Username: "manager", Permissions: wire.RootPermissions()})
	byPassword := r.loginLeased(2, owner, "")
	check(t, byPassword.later(wire.OpCreatePersonalAccessToken, &createToken{name: "lasting", hash: "a"}), "")
	check(t, byPassword.later(wire.OpCreatePersonalAccessToken, &createToken{name: "expired", hash: "b", expiry: 1}), "")
	check(t, root.later(wire.OpCreatePersonalAccessToken, &createToken{name: "lasting", hash: "c"}), "")
	byToken := r.loginLeased(3, owner, "a")
	deleteTokens := func(by, of uint32) Result { return r.server(OpDeleteTokens, &DeleteTokens{r.actor(by), r.actor(of)}) }

	r.raise(Newest)
	checkCode(t, deleteTokens(owner, manager), wire.ErrUnauthorized)
	checkCode(t, deleteTokens(manager, RootUser), wire.ErrUnauthorized)
	checkCode(t, r.server(OpDeleteTokens, &DeleteTokens{r.actor(RootUser), Actor{User: owner, CreatedAt: 5}}), wire.ErrResourceNotFound)
	if res := deleteTokens(manager, owner); res.Err != nil || le.Uint32(res.Payload) != 2 {
		t.Fatalf("the deletion: %+v", res)
	}
	for _, m := range []*Machine{r.m, r.checkRestorable()} {
		if c := m.Catalog(); c.TokenByHash("a") != nil || c.TokenByHash("b") != nil || c.TokenByHash("c") == nil {
			t.Error("exactly the owner's tokens should be deleted")
		}
		_, tokenSession := m.Session(byToken.id)
		if _, passwordSession := m.Session(byPassword.id); tokenSession || !passwordSession {
			t.Errorf("the token has a session: %t; the password: %t", tokenSession, passwordSession)
		}
	}
	checkCode(t, deleteTokens(owner, owner), 0)
	checkCode(t, deleteTokens(RootUser, RootUser), 0)
}
