package route

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// jsonLimit is the default Limit of a JSON call.
const jsonLimit = 30 * time.Second

// Declaration describes a call between nodes. It is used as a [PrimaryCall], [CoordinatorCall], [MetadataCall] or [NodeCall], whose Handle
// method takes the one function that serves both this node and the others. A new call needs only a code and an effect.
//
// The function runs on a catalog that is at least as new as the caller's. It returns status 58 if it has done nothing and may be tried
// again, and 57 if its outcome is unknown. A [*wire.Refusal] reaches another node with its reason, and any other error as a status.
type Declaration[In, Out any] struct {
	Code wire.Code
	// Effect says whether the call is repeated after an unknown outcome. By default it is not.
	Effect command.Effect
	// EffectOf replaces Effect if that depends on the request.
	EffectOf func(In) command.Effect
	// A call without a Request codec is a JSON call, which suits infrequent operations of several steps. It is Large and Pinned, retries
	// status 58 even if the group has only one replica, and continues if the client leaves after it has started.
	Request Codec[In]
	Reply   Codec[Out]
	// Limit bounds the function when it serves another node. 0 = 30 s for a JSON call, and otherwise store.CommitWait.
	Limit time.Duration

	Large  bool // see cluster.Request
	Pinned bool // a leader gets the pins of the caller's context
	Bare   bool // the header has only the code and the group, so the other node does not wait for the caller's catalog
	Early  bool // a local leader need not be ready, see [Leader]
	// Forwarded marks a part of a client's data request. It counts as forwarded, waits for a leader for at most the hold time, and is
	// accounted for with [Router.Hold] unless it is HeldByCaller.
	Forwarded, HeldByCaller bool

	reportsLoss bool // see rejectRead
}

// ErrorOf returns a status as an error, which is nil for 0.
func ErrorOf(status wire.ErrorCode) error {
	if status == 0 {
		return nil
	}
	return status
}

func (d *Declaration[In, Out]) isJSON() bool { return d.Request == nil }

func (d *Declaration[In, Out]) effect(in In) command.Effect {
	if d.EffectOf != nil {
		return d.EffectOf(in)
	}
	return d.Effect
}

// callFunc is the function of a call. g is the local replica of its target, or nil for a NodeCall.
type callFunc[In, Out any] func(ctx context.Context, g Group, in In) (Out, error)

// admitFunc returns the local replica that may serve another node's request, or else the rejection.
type admitFunc func(context.Context, *cluster.Request) (Group, *cluster.Reply)

func (d *Declaration[In, Out]) handle(r *Router, admit admitFunc, run callFunc[In, Out]) {
	limit := d.Limit
	if d.isJSON() {
		limit = cmp.Or(limit, jsonLimit)
	}
	r.calls[d.Code] = run
	r.Handle(d.Code, func(ctx context.Context, req *cluster.Request) *cluster.Reply {
		in, err := d.Request.decode(req.Body, req)
		if err != nil {
			return invalidRequest()
		}
		g, rejected := admit(ctx, req)
		if rejected != nil {
			return rejected
		}
		if limit != 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(r.tasks.Context(), min(req.Wait, limit))
			defer cancel()
		}
		reply := new(cluster.Reply)
		out, err := run(metadata.WithPins(ctx, req.Pins), g, in)
		if err == nil {
			reply.Payload, err = d.Reply.encode(out, nil)
		}
		if err != nil {
			return d.encodeError(g, err)
		}
		return reply
	})
}

// encodeError sends no reason with status 58, whose payload is a hint.
func (d *Declaration[In, Out]) encodeError(g Group, err error) *cluster.Reply {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok && refusal.Code != wire.ErrTransientNotAccepted {
		return &cluster.Reply{Status: refusal.Code, Payload: []byte(refusal.Reason)}
	}
	if d.isJSON() {
		return &cluster.Reply{Status: wire.StatusOf(err)}
	}
	return rejection(g, err)
}

// decodeReply returns the result of a call that this node has not served. reply is nil if no other node has either.
func (d *Declaration[In, Out]) decodeReply(in In, reply *cluster.Reply, status wire.ErrorCode) (out Out, err error) {
	switch {
	case status == 0:
		if out, err = d.Reply.decode(reply.Payload, nil); err != nil && d.effect(in) != command.Read {
			err = wire.ErrTransientNotCommitted
		}
		return out, err
	case reply != nil && status != wire.ErrTransientNotAccepted && len(reply.Payload) > 0:
		return out, &wire.Refusal{Code: status, Reason: string(reply.Payload)}
	}
	return out, peerError(status)
}

// newRequest encodes a call to the leader of g or, if that is nil, to a node.
func (d *Declaration[In, Out]) newRequest(ctx context.Context, r *Router, g Group, in In) (req *cluster.Request, err error) {
	req = &cluster.Request{Operation: wire.OpNonReplicated, Code: d.Code, Large: d.Large || d.isJSON()}
	if p, ok := g.(placed); ok {
		req.Group = p.GroupID()
	} else if g != nil || d.isJSON() {
		req.Group = group.Metadata
	}
	if g != nil && (d.Pinned || d.isJSON()) {
		req.Pins = metadata.PinsOf(ctx)
	}
	if !d.Bare {
		req.Position = r.cfg.Store.Catalog().Index()
		if p, ok := g.(*Partition); ok && !d.isJSON() {
			req.Position, req.Stream, req.Topic, req.Partition = max(req.Position, p.Created), p.Stream, p.Topic, p.ID
		}
	}
	req.Body, err = d.Request.encode(in, req)
	return req, err
}

// runLocally runs the function for this node. JSON drops unexported fields and shares no memory, so its values are converted here too.
func (d *Declaration[In, Out]) runLocally(ctx context.Context, r *Router, g Group, in In) (out Out, err error) {
	run, ok := r.calls[d.Code].(callFunc[In, Out])
	if !ok {
		return out, wire.ErrInvalidCommand // as from a node that does not know the code
	}
	if in, err = d.Request.copyIfJSON(in); err != nil {
		return out, err
	}
	result, err := run(ctx, g, in)
	if err != nil {
		return out, err
	}
	return d.Reply.copyIfJSON(result)
}

func (codec Codec[T]) copyIfJSON(v T) (T, error) {
	if codec != nil {
		return v, nil
	}
	b, err := codec.encode(v, nil)
	if err != nil {
		return v, err
	}
	return codec.decode(b, nil)
}

// runningReplica returns this node's replica of a call's target.
func runningReplica(g Group) (_ Group, ok bool) {
	switch g := g.(type) {
	case *Partition:
		local := g.Local()
		return local, local != nil && local.Running()
	case *Coordinator:
		local := g.Local()
		return local, local != nil && local.Running()
	}
	return g, true // every node has the metadata
}

// onLeader runs the call on the leader of g.
func (d *Declaration[In, Out]) onLeader(ctx context.Context, r *Router, g Group, in In) (out Out, err error) {
	req, err := d.newRequest(ctx, r, g, in)
	if err != nil {
		return out, err
	}
	running := ctx
	if d.isJSON() {
		running = command.WithClient(ctx, nil)
	}
	c := call{group: g, need: ReadyLeader, request: req, effect: d.effect(in), patient: d.isJSON(), counted: d.Forwarded}
	c.serve = func() wire.ErrorCode {
		replica, ok := runningReplica(g)
		if !ok {
			return wire.ErrTransientNotAccepted
		}
		out, err = d.runLocally(running, r, replica, in)
		return wire.StatusOf(err)
	}
	if d.Early {
		c.need = Leader
	}
	if d.Forwarded {
		if !d.HeldByCaller {
			if !r.Hold(len(req.Body)) {
				return out, wire.ErrTransientNotAccepted
			}
			defer r.Release(len(req.Body))
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.cfg.Hold)
		defer cancel()
	}
	reply, status := r.retry(ctx, c)
	if reply == nil && status == wire.StatusOf(err) && status != wire.ErrTransientNotAccepted {
		return out, err // the local result
	}
	return d.decodeReply(in, reply, status)
}
