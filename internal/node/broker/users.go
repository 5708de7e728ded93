package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func getUser(_ context.Context, a *Access, m *wire.GetUser) (wire.Reply, error) {
	u := a.Catalog.User(m.User)
	switch {
	case (u == nil || u.ID != a.user) && a.RequireCluster(metadata.ActionReadUsers) != nil:
		return nil, wire.ErrUnauthorized
	case u == nil:
		return nil, nil
	}
	return &wire.UserDetails{User: u.Entry(), Permissions: u.Permissions()}, nil
}

// getTokens lists the caller's own, including those that expired recently.
func getTokens(_ context.Context, a *Access, _ *wire.GetPersonalAccessTokens) (wire.Reply, error) {
	u := a.Catalog.UserByID(a.user)
	if u == nil || !u.Active {
		return nil, wire.ErrUnauthorized
	}
	var list wire.Tokens
	now := a.c.b.cfg.Clock.Now()
	for _, t := range u.Tokens(now - min(now, uint64(a.c.b.cfg.ListExpiredTokens.Microseconds()))) {
		list.Tokens = append(list.Tokens, wire.Token{Name: t.Name, ExpiryAt: t.ExpiryAt})
	}
	return &list, nil
}

// reveal puts the text of a new token into the answer. A repeated request is answered with the hash of the token that its first
// attempt made, whose text is lost.
func reveal(res *metadata.Result, token string) {
	switch {
	case res.Err != nil:
	case string(res.Payload) == credential.HashToken(token):
		res.Payload = (&wire.RawToken{Token: token}).Append(nil)
	default:
		res.Err, res.Payload = wire.ErrRequestAlreadyApplied, nil
	}
}
