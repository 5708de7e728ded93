package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// Flush returns when everything that was acknowledged in a partition before the call is on the disks of a quorum of its members.
func (r *Router) Flush(ctx context.Context, part *store.Partition, members []uint8) error {
	var index uint64
	switch reply, err := r.callPrimary(ctx, part, store.ReadIndexRequest(part.Group())); {
	case err != nil:
		return err
	case reply != nil:
		index = reply.Commit
	case part.VerifyLeader(ctx):
		index = part.CommitIndex()
	default:
		return wire.ErrTransientNotAccepted
	}
	outcomes := make(chan wire.ErrorCode, len(members))
	for _, node := range cluster.NodeIDs(members) {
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
	part := r.cfg.Store.Find(req.Group)
	if part == nil || len(req.Body) != 8 || !part.AwaitStart(ctx, store.StartWait) {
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
