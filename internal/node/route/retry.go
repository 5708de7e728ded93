package route

import (
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/wire"
)

// call is a request for the leader of a group.
type call struct {
	group   Group
	need    Need
	request *cluster.Request // for a remote leader
	effect  command.Effect   // the router has no deduplication of its own, so it treats command.Deduplicated as command.Once
	// serve makes an attempt on this node, whose status is treated like that of another. If it is nil, the caller serves the request
	// afterwards.
	serve func() wire.ErrorCode
	// satisfied, if set, ends the call when its goal has been reached otherwise.
	satisfied func() bool
	patient   bool // a local attempt may be refused for a moment although this node is the only replica
	counted   bool // in the forwarding counters
}

// abandoned reports whether it is too late to attempt a change. The request of an Iggy session always gets its first attempt: such a client
// may close its sending side and still read the replies.
func (c *call) abandoned(ctx context.Context, first bool) bool {
	return c.effect != command.Read && (!first || c.request.Client.IsZero()) && command.Abandoned(ctx)
}

// retry makes attempts until a node serves the call, and repeats one of unknown outcome only if the call's effect allows that. The reply is
// nil unless it comes from another node. If the call is abandoned first, or this node is stranded, the status is 57 if an attempt may have
// changed something, and otherwise 58.
func (r *Router) retry(ctx context.Context, c call) (*cluster.Reply, wire.ErrorCode) {
	var cursor Cursor
	unserved := wire.ErrTransientNotAccepted
	final := func(code wire.ErrorCode) bool {
		if code != wire.ErrTransientNotCommitted {
			return code != wire.ErrTransientNotAccepted
		}
		if c.effect != command.Read {
			unserved = code
		}
		return !c.effect.Repeatable()
	}
	for first := true; c.satisfied == nil || !c.satisfied(); first = false {
		if c.abandoned(ctx, first) {
			return nil, unserved
		}
		switch dest := r.Locate(c.group, c.need, &cursor); dest.Kind {
		case Gone:
			return nil, wire.ErrResourceNotFound
		case Local:
			if c.serve == nil {
				return nil, 0
			}
			if code := c.serve(); final(code) {
				return nil, code
			}
			if c.group.Sole() && !c.patient {
				return nil, unserved // no other node will take over
			}
		case Remote:
			reply, code := r.attemptRemote(ctx, c, dest.Node, &cursor)
			if c.counted {
				r.Counters.countForwarded(code)
			}
			if final(code) {
				return reply, code
			}
			if reply != nil {
				if r.learn(c.group, reply.Hint()); cursor.Learn(reply.Hint(), dest.Node) {
					continue
				}
			}
		case Wait:
		}
		if r.Standing().Stranded() || !r.directory.await(ctx) {
			return nil, unserved
		}
	}
	return nil, 0
}

// attemptRemote calls a node and waits for the reply. The outcome is unknown (57) if the deadline passes or another node takes over.
func (r *Router) attemptRemote(ctx context.Context, c call, node uint64, cursor *Cursor) (*cluster.Reply, wire.ErrorCode) {
	if c.satisfied != nil { // it may itself replace the leader
		reply, err := r.cfg.Peers.Ask(ctx, node, c.request)
		return reply, statusOf(reply, err)
	}
	if deadline, ok := ctx.Deadline(); ok {
		c.request.Wait = time.Until(deadline)
	}
	var reply *cluster.Reply // reply and err may be read once done is closed
	var err error
	done, began := make(chan struct{}), time.Now()
	r.cfg.Peers.Call(node, c.request, func(got *cluster.Reply, failure error) {
		reply, err = got, failure
		close(done)
	})
	tick := time.NewTicker(CallGrace)
	defer tick.Stop()
	for overdue := false; ; {
		select {
		case <-done:
		case <-tick.C:
			overdue = ctx.Err() != nil || cursor.Overdue(c.group, node, time.Since(began), 0)
		}
		select {
		case <-done:
			return reply, statusOf(reply, err)
		default:
			if overdue {
				return nil, wire.ErrTransientNotCommitted
			}
		}
	}
}

// statusOf returns the status of a call: that of the reply, 58 if the other node never saw the request, or 57 if the link broke.
func statusOf(reply *cluster.Reply, err error) wire.ErrorCode {
	switch {
	case err == nil:
		return reply.Status
	case errors.Is(err, transport.ErrNotSent), errors.Is(err, transport.ErrNotAccepted):
		return wire.ErrTransientNotAccepted
	}
	return wire.ErrTransientNotCommitted
}

// forward sends a request of the data path to a partition's primary, and waits for one for at most the hold time. With neither a reply
// nor an error, this node is the primary. The peer link may still read the request's body after an error.
func (r *Router) forward(ctx context.Context, part *Partition, effect command.Effect, req *cluster.Request) (*cluster.Reply, error) {
	if !r.Hold(len(req.Body)) {
		return nil, wire.ErrTransientNotAccepted
	}
	defer r.Release(len(req.Body))
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	reply, code := r.retry(ctx, call{group: part, need: ReadyLeader, request: req, counted: true, effect: effect})
	switch {
	case code == 0:
		return reply, nil
	case reply != nil && reply.Commit != 0 && req.Operation.Partition() && code != wire.ErrTransientNotAccepted:
		return nil, &finalRefusal{code, reply.Commit}
	}
	return nil, peerError(code)
}

// hasDestination reports whether an attempt to reach a partition's primary could succeed.
func (r *Router) hasDestination(part *Partition) bool {
	return r.Locate(part, ReadyLeader, new(Cursor)).Kind != Wait && !part.QuorumLost()
}

// AwaitDestination waits until a request could reach a partition's primary. It returns false if ctx ends or this node is stranded.
func (r *Router) AwaitDestination(ctx context.Context, part *Partition) bool {
	for !r.hasDestination(part) {
		if r.Standing().Stranded() || !r.directory.await(ctx) {
			return false
		}
	}
	return true
}
