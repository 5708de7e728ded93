package broker

import (
	"testing"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// An expired access token renews nothing and ends no session, also when its user creates another token.
func TestExpiredTokenLeavesSessionsAlone(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	root := r.root()
	var token wire.RawToken
	if err := token.Decode(root.must(&wire.CreatePersonalAccessToken{Name: "short", Expiry: 1})); err != nil {
		t.Fatal(err)
	}
	root.must(&wire.CreatePersonalAccessToken{Name: "other"})
	cat := r.machine.Catalog()
	who := identityOf(cat.UserByID(metadata.RootUser), credential.HashToken(token.Token))
	if who.revoked(cat) {
		t.Fatal("its sessions end")
	}
	if expiry := cat.TokenByHash(who.Token).ExpiryAt; !who.renewable(cat, expiry-1) || who.renewable(cat, expiry) {
		t.Error("it is not renewable exactly until it expires")
	}
}

func TestDerivedCredentialsNameTheirSource(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	var token wire.RawToken
	if err := token.Decode(r.root().must(&wire.CreatePersonalAccessToken{Name: "t"})); err != nil {
		t.Fatal(err)
	}
	p := r.connect()
	defer p.conn.Close()
	if _, err := p.conn.Login(p.client, nil, &wire.LoginRegisterWithPat{Token: token.Token}); err != nil {
		t.Fatal(err)
	}
	key := r.machine.Catalog().TicketKey()
	reply, err := ticket(t.Context(), p.conn.newAccess(admitted{p.conn.bound.Load()}), nil)
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := credential.VerifyTicket(key, reply.(*wire.TicketReply).Token, 0)
	if ticket.Token == "" {
		t.Errorf("ticket %+v, %v", ticket, err)
	}
	if p.conn.CheckRenewable(Identity{User: metadata.RootUser}) == nil {
		t.Error("a token that names no credential can be refreshed")
	}
}

func (r *rig) raiseVersion(version uint16) {
	r.t.Helper()
	raise := metadata.RaiseVersion{Version: version}
	if res := r.router.Commit(r.t.Context(), &metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)}); res.Err != nil {
		r.t.Fatal(res.Err)
	}
}
