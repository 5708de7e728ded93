package broker

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// endIfAbandoned ends a leased session with its last connection while the session table is nearly full. Otherwise clients that leave
// without a logout would fill the table, and a full table evicts the oldest sessions, connected or not.
func (l *leases) endIfAbandoned(bound *binding) {
	b := l.b
	if bound == nil || !bound.leased || !b.cfg.Metadata.SessionsNearLimit() || !b.logouts.TryAcquire(1) {
		return
	}
	if !b.spawn(func() {
		linked := l.mayBeLinked(bound.client)
		b.logouts.Release(1)
		if !linked {
			b.refusals.lines.Log(b.cfg.Logger.Warn, "session table nearly full: leased sessions end with their last connection",
				"setting", "metadata.clients_table_max")
			b.logoutLater(bound)
		}
	}) {
		b.logouts.Release(1)
	}
}

// mayBeLinked reports whether a live node has a connection of a client's session, or does not answer.
func (l *leases) mayBeLinked(client wire.U128) bool {
	ctx, cancel := context.WithTimeout(l.b.ctx, followWait)
	defer cancel()
	peers := l.b.cfg.Peers
	for _, node := range peers.Others() {
		if !peers.Node(node).Responds() {
			continue
		}
		if _, err := hasLinkCall.Call(ctx, l.b.cfg.Router, node, client); !errors.Is(err, wire.ErrResourceNotFound) {
			return true
		}
	}
	return l.b.HasLink(client)
}
