package client

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// UserTokens lists the personal access tokens of a user, including expired ones, without their secrets. Those of another user need the
// permission to manage users, and only root may name root. It is not offered over HTTP.
func (c *Client) UserTokens(ctx context.Context, user string) ([]wire.Token, error) {
	r, err := get(ctx, c, &wire.GetUserTokens{User: ident(user)}, new(wire.Tokens))
	if err != nil {
		return nil, err
	}
	return r.Tokens, nil
}

// DeleteUserTokens deletes all personal access tokens of a user in one step, ends their sessions, and returns their number. It needs the
// permissions of [Client.UserTokens]. It is not offered over HTTP.
func (c *Client) DeleteUserTokens(ctx context.Context, user string) (int, error) {
	return c.changeAccess(ctx, &wire.DeleteUserTokens{User: new(ident(user))})
}

// DeleteTokens is [Client.DeleteUserTokens] for the caller. If the client has logged in with a token, its own session ends too.
func (c *Client) DeleteTokens(ctx context.Context) (int, error) {
	return c.changeAccess(ctx, &wire.DeleteUserTokens{})
}
