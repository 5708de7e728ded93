package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// RestoreOffset has a coordinator's leader commit the one offset of m, which is that of a Kafka group.
func (r *Router) RestoreOffset(ctx context.Context, c *store.Coordinator, m *wire.RestoreMessages) wire.ErrorCode {
	var local wire.ErrorCode
	_, code := r.retry(ctx, call{
		group: &c.Replica, need: Leader,
		request: &cluster.Request{
			Operation: wire.OpNonReplicated, Code: cluster.CodeRestoreOffset, Group: c.Group(), Position: r.cfg.Store.Catalog().Index(),
			Body: m.Append(nil),
		},
		local: func() bool {
			local = c.Restore(ctx, m)
			return local != wire.ErrTransientNotAccepted
		},
	})
	if code == 0 && local != wire.ErrTransientNotAccepted {
		return local
	}
	return code
}

func (r *Router) serveRestoreOffset(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	var m wire.RestoreMessages
	c := r.cfg.Store.FindCoordinator(req.Group)
	if c == nil || m.Decode(req.Body) != nil {
		return invalidRequest()
	}
	if code := c.Restore(ctx, &m); code != wire.ErrTransientNotAccepted {
		return &cluster.Reply{Status: code}
	}
	return cluster.Refusal(r.Leader(&c.Replica))
}
