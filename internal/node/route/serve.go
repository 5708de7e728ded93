package route

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxServed limits the requests of other nodes that are served at a time. Further ones are rejected, and their senders retry.
const maxServed = 1 << 14

// Handler answers a call between nodes. It runs on a goroutine of its own and may wait until ctx ends.
type Handler func(ctx context.Context, req *cluster.Request) *cluster.Reply

// Handle registers the handler of a code, before the router serves. Only a call whose reply owns buffers needs this in place of a
// [Declaration].
func (r *Router) Handle(code wire.Code, h Handler) {
	if r.handlers[code] != nil {
		panic(fmt.Sprintf("route: code %d has two handlers", code))
	}
	r.handlers[code] = h
}

// Serve implements cluster.Server.
func (r *Router) Serve(from uint64, req *cluster.Request, answer func(*cluster.Reply)) {
	size, account := int64(len(req.Body)), &r.cfg.Memory[memory.Served]
	if r.serving.Add(1) > maxServed || !account.Take(size) {
		r.serving.Add(-1)
		r.Counters.Overloaded.Add(1)
		answer(nil)
		return
	}
	release := func() {
		r.serving.Add(-1)
		account.Give(size)
	}
	done := func(reply *cluster.Reply) {
		release()
		answer(reply)
	}
	serve := func() { r.dispatch(req, done) }
	switch req.Code {
	case cluster.CodeLeaders: // in the order of their arrival
		done(r.serveLeaders(from, req))
		return
	case cluster.CodeOutOfSync: // likewise
		done(r.outOfSync.serve(from, req.Body))
		return
	case cluster.CodeClock: // without a delay that would count as skew
		done(r.serveClock())
		return
	case cluster.CodeWatch, cluster.CodeWatchQueue: // a parked watch must not occupy a request slot
		serve = func() {
			defer release()
			r.dispatch(req, answer)
		}
	}
	r.Counters.Served.Add(1)
	if !r.tasks.Go(serve) { // a request may wait, and must not delay the others
		done(nil)
	}
}

// dispatch serves a request. The functions for requests that pass through a log return a reply, or nil if they pass it to answer later.
func (r *Router) dispatch(req *cluster.Request, answer func(*cluster.Reply)) {
	ctx, cancel := context.WithTimeout(r.tasks.Context(), min(max(req.Wait, 0), store.CommitWait))
	defer cancel()
	var reply *cluster.Reply
	switch op := req.Operation; {
	case op == wire.OpSendMessages:
		reply = r.serveSend(ctx, req, answer)
	case op == wire.OpStoreConsumerOffset:
		reply = r.serveOffsetWrite(ctx, req, new(wire.StoreConsumerOffset), answer)
	case op == wire.OpDeleteConsumerOffset:
		reply = r.serveOffsetWrite(ctx, req, new(wire.DeleteConsumerOffset), answer)
	case op == wire.OpNonReplicated && req.Code == wire.CodePollMessages:
		reply = r.servePoll(ctx, req, answer)
	case op == wire.OpNonReplicated && req.Code == cluster.CodeWatch:
		reply = r.serveWatch(ctx, req, answer)
	case op == wire.OpNonReplicated && req.Code == cluster.CodeWatchQueue && r.serveQueueWatch != nil:
		reply = r.serveQueueWatch(ctx, req, answer)
	case op == wire.OpNonReplicated && r.handlers[req.Code] != nil:
		reply = r.handlers[req.Code](ctx, req)
	case metadata.Accepts(op):
		reply = r.serveCommand(ctx, req, answer)
	default:
		reply = invalidRequest()
	}
	if reply != nil {
		answer(reply)
	}
}

func invalidRequest() *cluster.Reply { return &cluster.Reply{Status: wire.ErrInvalidCommand} }

// rejection returns the reply for an error. Status 58 names the leader of g, which may be nil.
func rejection(g Group, err error) *cluster.Reply {
	if code := peerStatus(err); code != wire.ErrTransientNotAccepted {
		return &cluster.Reply{Status: code}
	}
	if g == nil {
		return cluster.Refusal(cluster.Hint{})
	}
	return cluster.Refusal(g.Leadership().Hint)
}

// rejectIfStale waits for the catalog that the sender had.
func (r *Router) rejectIfStale(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if req.Position != 0 && !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	return nil
}

// localPartition returns the running voter of a request's partition, and otherwise the rejection.
func (r *Router) localPartition(ctx context.Context, req *cluster.Request) (*store.Partition, *cluster.Reply) {
	if rejected := r.rejectIfStale(ctx, req); rejected != nil {
		return nil, rejected
	}
	part, ok := r.find(req.Group).(*Partition)
	if !ok {
		return nil, &cluster.Reply{Status: wire.ErrResourceNotFound}
	}
	if local := part.Local(); local != nil && local.AwaitStart(ctx, store.StartWait) {
		return local, nil
	}
	return nil, cluster.Refusal(part.Leader())
}

// ledPartition is localPartition that also rejects the request unless this node is the ready primary.
func (r *Router) ledPartition(ctx context.Context, req *cluster.Request) (*store.Partition, *cluster.Reply) {
	part, rejected := r.localPartition(ctx, req)
	if rejected != nil {
		return nil, rejected
	}
	rejected = rejectUnlessLeader(ctx, &part.Replica)
	if rejected != nil {
		part.PrioritizeElection() // the client's node may have no replica
	}
	return part, rejected
}

// ledConsumer is ledPartition followed by findConsumer, for a read.
func (r *Router) ledConsumer(ctx context.Context, req *cluster.Request, who wire.Consumer) (c store.Consumer, rejected *cluster.Reply) {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return c, r.rejectRead(ctx, req, rejected)
	}
	c, err := r.findConsumer(part, who, req.Client)
	if err != nil {
		return c, rejection(part, err)
	}
	return c, nil
}

// ledReplica is ledPartition for a request that may also address the metadata group or a coordinator.
func (r *Router) ledReplica(ctx context.Context, req *cluster.Request) (*store.Replica, *cluster.Reply) {
	if meta := r.cfg.Store.Metadata(); req.Group == meta.Group() {
		return meta, rejectUnlessLeader(ctx, meta)
	}
	if _, ok := r.find(req.Group).(*Coordinator); ok {
		c, rejected := r.servedCoordinator(ctx, req)
		if rejected != nil {
			return nil, rejected
		}
		return &c.Replica, rejectUnlessLeader(ctx, &c.Replica)
	}
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return nil, rejected
	}
	return &part.Replica, nil
}

func rejectUnlessLeader(ctx context.Context, g *store.Replica) *cluster.Reply {
	if l := g.AwaitLeadership(ctx); !l.Ready {
		return cluster.Refusal(l.Hint)
	}
	return nil
}

// clientRequest builds the request that forwards a client's command. number is the one for deduplication, 0 = none.
func (r *Router) clientRequest(part *Partition, from store.Origin, code wire.Code, number uint64, body []byte) *cluster.Request {
	req := &cluster.Request{
		Operation: wire.OperationFor(code), Client: from.Client, User: from.User, Session: from.Session, Request: number,
		Position: max(part.Created, r.cfg.Store.Catalog().Index()), Stream: part.Stream, Topic: part.Topic, Partition: part.ID,
		Group: part.GroupID(), OwnerGeneration: from.OwnerGeneration, Body: body,
	}
	if req.Operation == wire.OpNonReplicated {
		req.Code = code
	}
	return req
}

func originOf(req *cluster.Request) store.Origin {
	return store.Origin{Client: req.Client, User: req.User, Session: req.Session, OwnerGeneration: req.OwnerGeneration}
}

// findConsumer resolves the consumer of a forwarded request, which the sender has authorized.
func (r *Router) findConsumer(part *store.Partition, who wire.Consumer, client wire.U128) (c store.Consumer, err error) {
	s, t := r.cfg.Store.Catalog().Topic(wire.ID(part.Stream), wire.ID(part.Topic))
	switch {
	case s == nil:
		return c, wire.ErrStreamIdNotFound
	case t == nil:
		return c, wire.ErrTopicIdNotFound
	}
	if mp, ok := t.Partition(part.ID); !ok || mp.Group() != part.Group() {
		return c, wire.ErrPartitionNotFound
	}
	return part.Consumer(t, who, client), nil
}
