package broker

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// commit commits a session operation of the connection: 58 when it was not
// taken, 57 when it took too long.
func (c *Conn) commit(cmd *metadata.Command) (metadata.Result, error) {
	cmd.Node = c.b.cfg.Replica
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	res := c.b.cfg.Router.Commit(ctx, cmd)
	return res, CommitError(&res)
}

// CommitError is why a command failed, in terms of an Outcome.
func CommitError(res *metadata.Result) error {
	if res.Err == nil || errors.As(res.Err, new(*metadata.StatusError)) || errors.As(res.Err, new(*metadata.EvictionError)) {
		return res.Err
	}
	return res.Code()
}

// logoutLater ends a session whose connection is gone. When it cannot be
// committed now, the session stays until it is the oldest of a full table.
func (b *Broker) logoutLater(bound *binding) {
	cmd := &metadata.Command{
		Client: bound.client, Session: bound.session, Request: metadata.LogoutAtDisconnect, User: bound.user,
		Node: b.cfg.Replica, Operation: wire.OpLogout, Now: b.cfg.Clock.Now(),
	}
	failed := func(err error) {
		b.cfg.Logger.Debug("cannot log out the session of a closed connection", "client", bound.client.Hex(), "error", err)
	}
	if b.cfg.Router.Resolve(b.meta, route.ReadyLeader, new(route.Cursor)).Kind == route.Local {
		cmd.Done = func(res metadata.Result) {
			if res.Err != nil {
				failed(res.Err)
			}
		}
		if err := b.cfg.Store.Propose(b.ctx, cmd); err != nil {
			failed(err)
		}
		return
	}
	if !b.logouts.TryAcquire(1) {
		return
	}
	if !b.spawn(func() {
		defer b.logouts.Release(1)
		ctx, cancel := context.WithTimeout(b.ctx, commitWait)
		defer cancel()
		if res := b.cfg.Router.Commit(ctx, cmd); res.Err != nil {
			failed(res.Err)
		}
	}) {
		b.logouts.Release(1)
	}
}

// maxLogouts limits the logouts in flight to the metadata leader. The sessions of further ones stay in the table.
const maxLogouts = 1024
