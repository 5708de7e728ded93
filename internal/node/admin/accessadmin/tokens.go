package accessadmin

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerTokens() {
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(getUserTokens), ActiveLogin: true, Authorize: broker.ByHandler},
		broker.Command{Run: broker.Handle(deleteUserTokens), ActiveLogin: true, Authorize: broker.ByHandler, Refusal: refuseAccessChange},
	)
}

// tokenOwner catches up with the metadata leader, finds a user, and authorizes the access to its tokens.
func tokenOwner(a *broker.Access, user wire.Identifier) (*metadata.User, error) {
	if !a.SyncCatalog() {
		return nil, wire.ErrTransientNotAccepted
	}
	u := a.Catalog.User(user)
	if u != nil && u.ID == a.User() {
		return u, nil
	}
	switch err := a.RequireCluster(metadata.ActionManageUsers); {
	case err != nil:
		return nil, err
	case u == nil:
		return nil, wire.ErrResourceNotFound
	case u.ID == metadata.RootUser:
		return nil, command.Refusef(wire.ErrUnauthorized, "only the root user can manage its tokens")
	}
	return u, nil
}

func getUserTokens(_ context.Context, a *broker.Access, q *wire.GetUserTokens) (wire.Reply, error) {
	u, err := tokenOwner(a, q.User)
	if err != nil {
		return nil, err
	}
	list := new(wire.Tokens)
	for _, t := range u.Tokens(0) {
		list.Tokens = append(list.Tokens, wire.Token{Name: t.Name, ExpiryAt: t.ExpiryAt})
	}
	return list, nil
}

func deleteUserTokens(ctx context.Context, a *broker.Access, q *wire.DeleteUserTokens) (wire.Reply, error) {
	u, err := tokenOwner(a, *cmp.Or(q.User, new(wire.ID(a.User()))))
	if err != nil {
		return nil, err
	}
	body := metadata.DeleteTokens{Actor: a.Actor(), Owner: metadata.Actor{User: u.ID, CreatedAt: u.CreatedAt}}
	caller := *a // a loses its user if the token of its own login is deleted
	res, err := a.Commit(ctx, metadata.OpDeleteTokens, body.Append(nil))
	caller.Audit(err, res.Index, "DeleteUserTokens", metadata.ClusterResource(), "owner", u.Name)
	if err != nil {
		return nil, err
	}
	count := binary.LittleEndian.Uint32(res.Payload)
	caller.LogChange("DeleteUserTokens", "index", res.Index, "owner", u.Name, "count", count)
	return &wire.AccessChange{Count: count}, nil
}
