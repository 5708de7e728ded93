package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// coordinatorHandler answers a call on the local replica of a coordinator. It fails with 58 unless that is the leader.
type coordinatorHandler func(ctx context.Context, c *store.Coordinator, body []byte) ([]byte, wire.ErrorCode)

// CoordinatorAt returns the coordinator with an index, or nil if this node's catalog has no coordinators yet.
func (r *Router) CoordinatorAt(index int) *Coordinator {
	if all := r.cfg.Store.Catalog().Coordinators(); index < len(all) {
		return r.Coordinator(all[index])
	}
	return nil
}

// EnsureCoordinators returns the coordinators, which it creates on first use.
func (r *Router) EnsureCoordinators(ctx context.Context) ([]metadata.Partition, error) {
	if r.cfg.Store.Catalog().Coordinators() == nil {
		create := &metadata.Command{Operation: metadata.OpCreateCoordinators, Node: uint8(r.cfg.Peers.Self() - 1)}
		if res := r.Commit(ctx, create); res.Err == nil {
			r.AwaitAppliedEverywhere(ctx, res.Index)
		}
	}
	if coordinators := r.cfg.Store.Catalog().Coordinators(); coordinators != nil {
		return coordinators, nil
	}
	return nil, coordinator.ErrUnavailable
}

// call has the coordinator's leader run a call, on this node or another, and retries as effectOfCall allows. serve must be the
// handler that is registered for the code with [Router.onCoordinator].
func (c *Coordinator) call(ctx context.Context, code wire.Code, body []byte, serve coordinatorHandler) ([]byte, wire.ErrorCode) {
	return c.callWith(ctx, c.request(code, body), serve)
}

// callWith is call for a prepared request.
func (c *Coordinator) callWith(ctx context.Context, req *cluster.Request, serve coordinatorHandler) ([]byte, wire.ErrorCode) {
	return c.run(ctx, ReadyLeader, effectOfCall(req.Code), req, serve)
}

// run sends req to the leader, or calls serve if that is this node.
func (c *Coordinator) run(
	ctx context.Context, need Need, effect command.Effect, req *cluster.Request, serve coordinatorHandler,
) (payload []byte, _ wire.ErrorCode) {
	reply, status := c.r.retry(ctx, call{group: c, need: need, request: req, effect: effect, serve: func() (status wire.ErrorCode) {
		local := c.Local()
		if local == nil {
			return wire.ErrTransientNotAccepted
		}
		payload, status = serve(ctx, local, req.Body)
		return status
	}})
	switch {
	case status != 0:
		return nil, status
	case reply != nil:
		return reply.Payload, 0
	}
	return payload, 0
}

// onCoordinator returns the handler of the calls that other nodes make with [Coordinator.call].
func (r *Router) onCoordinator(serve coordinatorHandler) Handler {
	return func(ctx context.Context, req *cluster.Request) *cluster.Reply {
		c, rejected := r.servedCoordinator(ctx, req)
		if rejected != nil {
			return rejected
		}
		payload, code := serve(ctx, c, req.Body)
		if code != 0 {
			return rejection(c, code)
		}
		return &cluster.Reply{Payload: payload}
	}
}
