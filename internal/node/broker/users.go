package broker

import (
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (c *Conn) getUser(bound *binding, m *wire.GetUser) (wire.Reply, error) {
	a := c.caller(bound.user)
	u := a.cat.User(m.User)
	switch {
	case (u == nil || u.ID != bound.user) && a.cluster(metadata.ActionReadUsers) != nil:
		return nil, wire.ErrUnauthorized
	case u == nil:
		return nil, nil
	}
	return &wire.UserDetails{User: u.Entry(), Permissions: u.Permissions()}, nil
}

func (c *Conn) getUsers(bound *binding, _ *wire.GetUsers) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	if err := c.caller(bound.user).cluster(metadata.ActionReadUsers); err != nil {
		return nil, err
	}
	var list wire.Users
	for u := range cat.Users() {
		list.Users = append(list.Users, u.Entry())
	}
	return &list, nil
}

// getTokens lists the caller's own, including those that expired recently.
func (c *Conn) getTokens(bound *binding, _ *wire.GetPersonalAccessTokens) (wire.Reply, error) {
	u := c.b.cfg.Metadata.Catalog().UserByID(bound.user)
	if u == nil || !u.Active {
		return nil, wire.ErrUnauthorized
	}
	var list wire.Tokens
	now := c.b.cfg.Clock.Now()
	for _, t := range u.Tokens(now - min(now, uint64(c.b.cfg.ListExpiredTokens.Microseconds()))) {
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
