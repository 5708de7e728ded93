package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Flush returns when everything that was acknowledged in a partition before the call is on the disks of a quorum of its voters.
func (r *Router) Flush(ctx context.Context, part *Partition) error {
	req := store.ReadIndexRequest(part.GroupID())
	primaryFlushes := r.supports(metadata.ProxiedRequests) // only the primary is certain to know the current voters
	if primaryFlushes {
		req.Code = cluster.CodeFlushQuorum
	}
	reply, err := r.readPrimary(ctx, part, req)
	if err != nil || reply != nil && primaryFlushes {
		return err
	}
	switch local := part.Local(); {
	case local == nil || !local.Running():
		return wire.ErrTransientNotAccepted
	case reply != nil:
		return r.flushQuorum(ctx, local, reply.Commit)
	default:
		return r.flushAsPrimary(ctx, local)
	}
}

func (r *Router) flushAsPrimary(ctx context.Context, part *store.Partition) error {
	if !part.VerifyLeader(ctx) {
		return wire.ErrTransientNotAccepted
	}
	return r.flushQuorum(ctx, part, part.CommitIndex())
}

func (r *Router) serveFlushQuorum(ctx context.Context, req *cluster.Request) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	if err := r.flushAsPrimary(ctx, part); err != nil {
		return rejection(part, err)
	}
	return &cluster.Reply{}
}

func (r *Router) flushQuorum(ctx context.Context, part *store.Partition, index uint64) error {
	members := part.Voters()
	outcomes := make(chan wire.ErrorCode, len(members))
	for _, node := range members {
		flush := func() {
			if node == r.cfg.Peers.Self() {
				outcomes <- part.Flush(ctx, index)
				return
			}
			outcomes <- statusOf(r.cfg.Peers.Ask(ctx, node, &cluster.Request{
				Operation: wire.OpNonReplicated, Code: cluster.CodeFlush, Group: part.Group(), Body: le.AppendUint64(nil, index),
			}))
		}
		if !r.spawn(flush) {
			return wire.ErrTransientNotAccepted
		}
	}
	missing := len(members)/2 + 1
	var failure wire.ErrorCode
	for range members {
		if code := <-outcomes; code != 0 {
			failure = code
		} else if missing--; missing == 0 {
			return nil
		}
	}
	switch failure {
	case wire.ErrInvalidCommand:
		return wire.ErrFeatureUnavailable // the other nodes run an older release
	case wire.ErrCannotSyncFile:
		return failure
	}
	return wire.ErrTransientNotAccepted
}

func (r *Router) serveFlush(ctx context.Context, req *cluster.Request) *cluster.Reply {
	part, rejected := r.localPartition(ctx, req)
	if rejected != nil || len(req.Body) != 8 {
		return cluster.Refusal(cluster.Hint{})
	}
	return &cluster.Reply{Status: part.Flush(ctx, le.Uint64(req.Body))}
}

func (r *Router) serveReadIndex(ctx context.Context, req *cluster.Request) *cluster.Reply {
	g, rejected := r.ledReplica(ctx, req)
	switch {
	case rejected != nil:
		return rejected
	case !g.VerifyLeader(ctx):
		return rejection(g, wire.ErrTransientNotAccepted)
	}
	return &cluster.Reply{Commit: g.CommitIndex()}
}
