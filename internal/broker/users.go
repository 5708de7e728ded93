package broker

import (
	"context"
	"crypto/rand"

	"github.com/whippetmq/whippet/internal/credential"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (c *Conn) getUser(bound *binding, m *wire.GetUser) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	u := cat.User(m.User)
	switch {
	case u == nil:
		return nil, nil
	case u.ID != bound.user && !cat.Allows(bound.user, metadata.RuleReadUsers, 0, 0):
		return nil, wire.ErrUnauthorized
	}
	return &wire.UserDetails{User: u.Entry(), Permissions: u.Permissions()}, nil
}

func (c *Conn) getUsers(bound *binding, _ *wire.GetUsers) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	if !cat.Allows(bound.user, metadata.RuleReadUsers, 0, 0) {
		return nil, wire.ErrUnauthorized
	}
	var list wire.Users
	for u := range cat.Users() {
		list.Users = append(list.Users, u.Entry())
	}
	return &list, nil
}

// getTokens lists the caller's own.
func (c *Conn) getTokens(bound *binding, _ *wire.GetPersonalAccessTokens) (wire.Reply, error) {
	u := c.b.cfg.Metadata.Catalog().UserByID(bound.user)
	if u == nil || !u.Active {
		return nil, wire.ErrUnauthorized
	}
	var list wire.Tokens
	for _, t := range u.Tokens(c.b.cfg.Clock.Now()) {
		list.Tokens = append(list.Tokens, wire.Token{Name: t.Name, ExpiryAt: t.ExpiryAt})
	}
	return &list, nil
}

// conceal takes the passwords out of a request and gives what the log gets in their place, so that no plain one leaves this
// node or is written anywhere. token is the text of a new access token, which only its owner is told.
func (c *Conn) conceal(q wire.Request) (secret metadata.Secret, token string, err error) {
	switch q := q.(type) {
	case *wire.CreateUser:
		secret.Hash, err = c.hash(q.Password)
		q.Password = ""
	case *wire.ChangePassword:
		secret, err = c.replace(q)
		q.CurrentPassword, q.NewPassword = "", ""
	case *wire.CreatePersonalAccessToken:
		token, secret.Hash, err = credential.NewToken(rand.Reader)
	}
	return secret, token, err
}

// hash of a new password. One that could never sign in is refused here, since the log does not see it.
func (c *Conn) hash(password string) (string, error) {
	if !credential.ValidPassword(password) {
		return "", &metadata.StatusError{Code: wire.ErrInvalidPassword}
	}
	ctx, cancel := context.WithTimeout(c.ctx, loginWait)
	defer cancel()
	hash, err := c.b.cfg.Hasher.Hash(ctx, password)
	if err != nil {
		return "", wire.ErrTransientNotAccepted // overload, or the connection ends
	}
	return hash, nil
}

// replace checks the current password and hashes the new one, always both: who has no right to change it is not to learn from
// the time whether the guess was right.
func (c *Conn) replace(q *wire.ChangePassword) (secret metadata.Secret, err error) {
	if !c.caughtUp(c.watermark.Load()) {
		return secret, wire.ErrTransientNotAccepted
	}
	if secret.Hash, err = c.hash(q.NewPassword); err != nil {
		return secret, err
	}
	user := c.b.cfg.Metadata.Catalog().User(q.User)
	if user == nil {
		return secret, nil // the log says so
	}
	ctx, cancel := context.WithTimeout(c.ctx, loginWait)
	defer cancel()
	secret.Revision = user.Revision
	if secret.Verified, err = c.b.cfg.Hasher.Verify(ctx, user.PasswordHash, q.CurrentPassword); err != nil {
		return secret, wire.ErrTransientNotAccepted
	}
	if !secret.Verified {
		c.refused(user.Name, "wrong current password")
	}
	return secret, nil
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
