package route

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxCallTime limits how long a Procedure runs for another node.
const maxCallTime = 30 * time.Second

// MaxRelayTime replaces maxCallTime for the upload of another node's segment.
const MaxRelayTime = time.Hour

// Procedure is a call between nodes whose format belongs to a higher layer. effectOfCall classifies it. It runs with the caller's
// deadline, on a catalog that is at least as new as the caller's. A [*wire.Refusal] reaches the caller with its reason, and any other
// error as a status.
type Procedure func(ctx context.Context, body []byte) ([]byte, error)

// HandleCall registers a procedure for [Router.CallLeader]. It must be called before the router serves.
func (r *Router) HandleCall(code wire.Code, p Procedure) {
	r.HandleNodeCall(code, p)
	r.Handle(code, func(ctx context.Context, req *cluster.Request) *cluster.Reply {
		if _, rejected := r.ledReplica(ctx, req); rejected != nil {
			return rejected
		}
		return r.serveProcedure(ctx, req)
	})
}

// HandleNodeCall registers a procedure for [Router.CallNode]. It must be called before the router serves.
func (r *Router) HandleNodeCall(code wire.Code, p Procedure) {
	r.procedures[code] = p
	r.Handle(code, r.serveProcedure)
}

func (r *Router) serveProcedure(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	limit := maxCallTime
	if req.Code == cluster.CodeRelayPut {
		limit = MaxRelayTime
	}
	ctx, cancel := context.WithTimeout(r.tasks.Context(), min(req.Wait, limit))
	defer cancel()
	payload, err := r.procedures[req.Code](metadata.WithPins(ctx, req.Pins), req.Body)
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok && refusal.Code != wire.ErrTransientNotAccepted {
		return &cluster.Reply{Status: refusal.Code, Payload: []byte(refusal.Reason)}
	} else if err != nil {
		return &cluster.Reply{Status: wire.StatusOf(err)}
	}
	return &cluster.Reply{Payload: payload}
}

// CallLeader runs a procedure on the leader of a partition, a coordinator or the metadata group. It retries as its effect allows
// until ctx ends, which must have a deadline.
func (r *Router) CallLeader(ctx context.Context, g Group, code wire.Code, body []byte) (payload []byte, err error) {
	req := r.procedureRequest(code, body)
	req.Pins = metadata.PinsOf(ctx)
	if p, ok := g.(placed); ok {
		req.Group = p.GroupID()
	}
	reply, status := r.retry(ctx, call{
		group: g, need: ReadyLeader, request: req, effect: effectOfCall(code), patient: true,
		local: func() bool {
			payload, err = r.procedures[code](command.WithClient(ctx, nil), body) // once it has started, all its steps may
			return !errors.Is(err, wire.ErrTransientNotAccepted)
		},
	})
	if reply == nil && status == 0 {
		return payload, err
	}
	return procedureResult(reply, status)
}

// CallNode makes one attempt to run a procedure on a node, which may be this one. ctx must have a deadline.
func (r *Router) CallNode(ctx context.Context, node uint64, code wire.Code, body []byte) ([]byte, error) {
	if node == r.cfg.Peers.Self() {
		return r.procedures[code](ctx, body)
	}
	reply, err := r.cfg.Peers.Ask(ctx, node, r.procedureRequest(code, body))
	return procedureResult(reply, statusOf(reply, err))
}

func (r *Router) procedureRequest(code wire.Code, body []byte) *cluster.Request {
	return &cluster.Request{
		Operation: wire.OpNonReplicated, Code: code, Group: group.Metadata, Position: r.cfg.Store.Catalog().Index(), Body: body, Large: true,
	}
}

func procedureResult(reply *cluster.Reply, status wire.ErrorCode) ([]byte, error) {
	switch {
	case status == 0:
		return reply.Payload, nil
	case reply != nil && status != wire.ErrTransientNotAccepted && len(reply.Payload) > 0:
		return nil, &wire.Refusal{Code: status, Reason: string(reply.Payload)}
	}
	return nil, status
}

// Broadcast sends a request to all other live nodes. It passes each successful reply to got, one at a time, until wait returns.
func (r *Router) Broadcast(ctx context.Context, req cluster.Request, got func(node uint64, payload []byte)) (wait func()) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	req.Operation = wire.OpNonReplicated
	for _, node := range r.cfg.Peers.Others() {
		if !r.cfg.Peers.Alive(node) {
			continue
		}
		wg.Go(func() {
			if reply, err := r.askUnlessStalled(ctx, node, new(req)); statusOf(reply, err) == 0 {
				mu.Lock()
				defer mu.Unlock()
				got(node, reply.Payload)
			}
		})
	}
	return wg.Wait
}

// askUnlessStalled is Peers.Ask, but gives up early on a node whose disk hangs or is slow, also if that turns out during the call.
func (r *Router) askUnlessStalled(ctx context.Context, node uint64, req *cluster.Request) (*cluster.Reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		for waited := hungGrace; clock.Sleep(ctx, hungGrace); waited += hungGrace {
			if c := r.cfg.Store.Condition(node); c.Has(health.DiskHung) || c.Stalled() && waited >= store.SyncWait {
				cancel()
			}
		}
	})
	return r.cfg.Peers.Ask(ctx, node, req)
}
