package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// TransferLeadership has the leader of a partition, a coordinator or the metadata hand it over to a node, 0 = any other. It returns the new
// leader and its term.
func (r *Router) TransferLeadership(ctx context.Context, id group.ID, to uint64) (leader cluster.Hint, code wire.ErrorCode) {
	var g Group = r.cfg.Store.Metadata()
	replica := r.cfg.Store.Metadata
	if id != group.Metadata {
		found := r.find(id)
		if found == nil {
			return leader, wire.ErrPartitionNotFound
		}
		g, replica = found, found.replica
	}
	effect := command.Once // a second transfer to any node could hand the group back
	if to != 0 {
		effect = command.Idempotent
	}
	reply, code := r.retry(ctx, call{
		group: g, need: Leader, effect: effect,
		request: &cluster.Request{
			Operation: wire.OpNonReplicated, Code: cluster.CodeTransfer, Group: id, Position: id.Created(), Body: le.AppendUint64(nil, to),
		},
		serve: func() (status wire.ErrorCode) {
			local := replica()
			if local == nil || !local.Running() {
				return wire.ErrTransientNotAccepted
			}
			leader, status = r.transferLocally(ctx, local, to)
			return status
		},
		satisfied: func() bool {
			leader = g.Leadership().Hint
			return to != 0 && leader.Leader == to
		},
	})
	if reply != nil && code == 0 {
		leader = cluster.Hint{Leader: reply.Op, Term: reply.Commit}
		r.learn(g, leader)
	}
	return leader, code
}

// TransferPartition is TransferLeadership for the balancer.
func (r *Router) TransferPartition(ctx context.Context, id group.ID, to uint64) error {
	_, code := r.TransferLeadership(ctx, id, to)
	return ErrorOf(code)
}

func (r *Router) transferLocally(ctx context.Context, g *store.Replica, to uint64) (cluster.Hint, wire.ErrorCode) {
	leader, err := g.TransferLeadership(ctx, to)
	if err != nil {
		r.cfg.Logger.Debug("leadership transfer failed", "group", g.Group(), "to", to, "error", err)
		return leader, wire.ErrTransientNotAccepted
	}
	return leader, 0
}

func (r *Router) serveTransfer(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if len(req.Body) != 8 {
		return invalidRequest()
	}
	g, rejected := r.ledReplica(ctx, req)
	if rejected != nil {
		return rejected
	}
	leader, status := r.transferLocally(ctx, g, le.Uint64(req.Body))
	if status != 0 {
		return rejection(g, status)
	}
	return &cluster.Reply{Op: leader.Leader, Commit: leader.Term}
}
