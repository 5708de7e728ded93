package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// flushQuorumCall runs on the primary, because only that is certain to know the current voters.
var flushQuorumCall = PrimaryCall[None, None]{
	Code: cluster.CodeFlushQuorum, Effect: command.Read, Reply: Empty, Bare: true, Forwarded: true,
	Request: func(c *Coder, _ *None) { c.Header.Position = c.Header.Group.Created() },
}

type flushRequest struct {
	group group.ID
	index uint64
}

// flushCall has one voter flush its replica.
var flushCall = NodeCall[flushRequest, None]{
	Code: cluster.CodeFlush, Effect: command.Read, Reply: Empty, Bare: true,
	Request: func(c *Coder, q *flushRequest) {
		GroupInHeader(c, &q.group)
		c.Fixed(&q.index)
	},
}

// Flush returns when everything that was acknowledged in a partition before the call is on the disks of a quorum of its voters.
func (r *Router) Flush(ctx context.Context, part *Partition) error {
	_, err := flushQuorumCall.Call(ctx, part, None{})
	return err
}

// FlushAsPrimary is Flush for a partition that this node leads.
func (r *Router) FlushAsPrimary(ctx context.Context, part *store.Partition) error {
	if !part.VerifyLeader(ctx) {
		return wire.ErrTransientNotAccepted
	}
	return r.flushQuorum(ctx, part, part.CommitIndex())
}

func (r *Router) flushQuorum(ctx context.Context, part *store.Partition, index uint64) error {
	members := part.Voters()
	outcomes := make(chan wire.ErrorCode, len(members))
	for _, node := range members {
		flush := func() {
			_, err := flushCall.Call(ctx, r, node, flushRequest{part.Group(), index})
			outcomes <- wire.StatusOf(err)
		}
		if !r.tasks.Go(flush) {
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
	if failure == wire.ErrCannotSyncFile {
		return failure
	}
	return wire.ErrTransientNotAccepted
}

func (r *Router) serveFlush(ctx context.Context, q flushRequest) (None, error) {
	part, rejected := r.localPartition(ctx, &cluster.Request{Group: q.group})
	if rejected != nil {
		return None{}, wire.ErrTransientNotAccepted
	}
	return None{}, ErrorOf(part.Flush(ctx, q.index))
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
