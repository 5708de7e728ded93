package route

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// PrimaryCall runs on the primary of a partition.
type PrimaryCall[In, Out any] Declaration[In, Out]

// Handle sets the call's function on a node, before its router serves.
func (c *PrimaryCall[In, Out]) Handle(r *Router, run func(context.Context, *store.Partition, In) (Out, error)) {
	admit := func(ctx context.Context, req *cluster.Request) (Group, *cluster.Reply) {
		part, rejected := r.ledPartition(ctx, req)
		if rejected != nil && c.reportsLoss {
			rejected = r.rejectRead(ctx, req, rejected)
		}
		return part, rejected
	}
	(*Declaration[In, Out])(c).handle(r, admit, func(ctx context.Context, g Group, in In) (Out, error) {
		return run(ctx, g.(*store.Partition), in)
	})
}

// Call retries as the effect allows until ctx ends, which needs a deadline unless the call is Forwarded. It then fails with status 57 if
// an attempt may have changed something, and otherwise with 58. A deleted partition is wire.ErrResourceNotFound.
func (c *PrimaryCall[In, Out]) Call(ctx context.Context, p *Partition, in In) (Out, error) {
	return (*Declaration[In, Out])(c).onLeader(ctx, p.r, p, in)
}

// CoordinatorCall runs on the leader of a coordinator. The methods of store.Coordinator check that it still leads.
type CoordinatorCall[In, Out any] Declaration[In, Out]

// Handle sets the call's function on a node, before its router serves.
func (c *CoordinatorCall[In, Out]) Handle(r *Router, run func(context.Context, *store.Coordinator, In) (Out, error)) {
	admit := func(ctx context.Context, req *cluster.Request) (Group, *cluster.Reply) {
		return r.servedCoordinator(ctx, req)
	}
	(*Declaration[In, Out])(c).handle(r, admit, func(ctx context.Context, g Group, in In) (Out, error) {
		return run(ctx, g.(*store.Coordinator), in)
	})
}

// Call is like [PrimaryCall.Call]. It fails with status 58 if the coordinator is nil, because it does not exist yet.
func (c *CoordinatorCall[In, Out]) Call(ctx context.Context, to *Coordinator, in In) (out Out, _ error) {
	if to == nil {
		return out, wire.ErrTransientNotAccepted
	}
	return (*Declaration[In, Out])(c).onLeader(ctx, to.r, to, in)
}

// MetadataCall runs on the metadata leader.
type MetadataCall[In, Out any] Declaration[In, Out]

// Handle sets the call's function on a node, before its router serves.
func (c *MetadataCall[In, Out]) Handle(r *Router, run func(context.Context, In) (Out, error)) {
	admit := func(ctx context.Context, req *cluster.Request) (Group, *cluster.Reply) {
		meta := r.cfg.Store.Metadata()
		if rejected := rejectUnlessLeader(ctx, meta); rejected != nil {
			return nil, rejected
		}
		return meta, r.rejectIfStale(ctx, req)
	}
	(*Declaration[In, Out])(c).handle(r, admit, func(ctx context.Context, _ Group, in In) (Out, error) { return run(ctx, in) })
}

// Call is like [PrimaryCall.Call].
func (c *MetadataCall[In, Out]) Call(ctx context.Context, r *Router, in In) (Out, error) {
	return (*Declaration[In, Out])(c).onLeader(ctx, r, r.cfg.Store.Metadata(), in)
}

// NodeCall runs on the nodes that its caller names, which may include this one. Each gets one attempt. ctx needs a deadline.
type NodeCall[In, Out any] Declaration[In, Out]

// Handle sets the call's function on a node, before its router serves.
func (c *NodeCall[In, Out]) Handle(r *Router, run func(context.Context, In) (Out, error)) {
	admit := func(ctx context.Context, req *cluster.Request) (Group, *cluster.Reply) {
		return nil, r.rejectIfStale(ctx, req)
	}
	(*Declaration[In, Out])(c).handle(r, admit, func(ctx context.Context, _ Group, in In) (Out, error) { return run(ctx, in) })
}

// Call runs it on one node. It fails with status 58 if the node never saw the request, and with 57 if the reply is lost.
func (c *NodeCall[In, Out]) Call(ctx context.Context, r *Router, node uint64, in In) (out Out, _ error) {
	d := (*Declaration[In, Out])(c)
	if node == r.cfg.Peers.Self() {
		return d.runLocally(ctx, r, nil, in)
	}
	req, err := d.newRequest(ctx, r, nil, in)
	if err != nil {
		return out, err
	}
	reply, err := r.cfg.Peers.Ask(ctx, node, req)
	return d.decodeReply(in, reply, statusOf(reply, err))
}

// All is Among for the whole cluster.
func (c *NodeCall[In, Out]) All(ctx context.Context, r *Router, in In) map[uint64]Out {
	return c.Among(ctx, r, cluster.Positions(r.cfg.Peers), in)
}

// Among runs it on several nodes concurrently, and returns the results by node. It omits those that are down, stalled or fail.
func (c *NodeCall[In, Out]) Among(ctx context.Context, r *Router, nodes []uint64, in In) map[uint64]Out {
	var wg sync.WaitGroup
	var mu sync.Mutex
	results, self := map[uint64]Out{}, r.cfg.Peers.Self()
	ask := func(ctx context.Context, node uint64) {
		if out, err := c.Call(ctx, r, node, in); err == nil {
			mu.Lock()
			defer mu.Unlock()
			results[node] = out
		}
	}
	for _, node := range nodes {
		if node == self || !r.cfg.Peers.Node(node).Responds() {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		wg.Go(func() {
			defer cancel()
			ask(ctx, node)
		})
		wg.Go(func() {
			defer cancel()
			awaitStall(ctx, r.cfg.Peers.Node(node))
		})
	}
	if slices.Contains(nodes, self) {
		ask(ctx, self)
	}
	wg.Wait()
	return results
}

// hungGrace is how long [NodeCall.Among] waits for a node whose disk hangs. What needs no disk is answered by then.
const hungGrace = 100 * time.Millisecond

// awaitStall returns when ctx ends, or a node's disk hangs or is slow.
func awaitStall(ctx context.Context, n health.Node) {
	for waited := hungGrace; clock.Sleep(ctx, hungGrace); waited += hungGrace {
		if n.Hung() || n.Stalled() && waited >= store.SyncWait {
			return
		}
	}
}
